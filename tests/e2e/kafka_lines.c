/* The loop of Producer.send_lines() in tests/e2e/kafka.py, fast enough for thousands of hosts. */
#include <librdkafka/rdkafka.h>
#include <string.h>

int send_lines(rd_kafka_t *client, rd_kafka_topic_t *topic, const char *host, char *lines, int64_t time_ms)
{
    int error = 0;
    for (char *end; !error && (end = strchr(lines, '\n')); lines = end + 1)
        error = rd_kafka_producev(client, RD_KAFKA_V_RKT(topic), RD_KAFKA_V_MSGFLAGS(RD_KAFKA_MSG_F_COPY),
                                  RD_KAFKA_V_KEY(host, strlen(host)), RD_KAFKA_V_TIMESTAMP(time_ms),
                                  RD_KAFKA_V_VALUE(lines, (size_t)(end + 1 - lines)), RD_KAFKA_V_END);
    return error;
}
