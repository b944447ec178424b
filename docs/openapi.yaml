# The HTTP API. tests/unit/api/v1/test_openapi.c holds this page against the table of routes, both ways; tests/e2e/test_client.py
# holds real answers against the schemas.
openapi: 3.0.3
info:
  title: Kapacitor
  version: 1.0.0
  description: |
    All paths below /kapacitor/v1 answer below /kapacitor/v1preview as well. Bodies are JSON unless stated otherwise; a body
    may be sent with Content-Encoding gzip, and answers are compressed for those who accept that (not backups and logs).
    Every answer has the headers Request-Id and X-Kapacitor-Version ("1.5.7-c0.1.0": the version that this API is compatible
    with, and the server's own), and CORS headers for requests with an Origin that may read them; OPTIONS is
    answered with 200 everywhere, and with 403 for other origins. Requests that change something are refused with 403 when they come from a web
    page of another origin (docs/operation/security.md). While too many large bodies are under way the answer is 503. IDs are of letters, digits, '-', '.' and '_'. Patterns are those of the shell. A member of a
    cluster answers for definitions of the whole cluster.

    Parameters of a query and members of a body that are not described are ignored, as in Kapacitor 1.5, except where a 400 is
    described for them.

    A request that changes something may have the header Idempotency-Key, with any unique text. If the same user repeats it
    on any member, it takes effect once. Status 422 means that the key needs replacing. Writes, new alerts of senders and pings ignore the header.
servers:
- {url: 'http://localhost:9092'}
security:
- {}
- basic: []
- bearer: []
tags:
- {name: data, description: Writing points.}
- {name: tasks, description: Tasks and templates.}
- {name: replays, description: Recordings and replays.}
- {name: alerts, description: 'Topics, events, handlers, silences, dead letters.'}
- {name: on call, description: 'People, schedules and overrides.'}
- {name: server, description: 'Configuration, statistics, logs, users, storage.'}
- {name: cluster, description: Members.}
paths:
  /health:
    get:
      operationId: health
      tags: [server]
      summary: Check whether the server answers, and none of its threads hangs.
      description: Needs no credentials.
      responses:
        '200':
          description: It does.
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Health'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '503':
          description: A thread has made no progress for 5 s.
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Health'}
    head:
      operationId: healthHead
      tags: [server]
      summary: Check whether the server answers.
      responses:
        '200': {description: It does.}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '503': {description: A thread has made no progress for 5 s.}
  /ready:
    get:
      operationId: ready
      tags: [server]
      summary: Check whether tasks are restored and data is accepted.
      description: Needs no credentials.
      responses:
        '200':
          description: Ready.
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Health'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '503':
          description: Not ready; `message` has the reason.
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Health'}
    head:
      operationId: readyHead
      tags: [server]
      summary: Check whether tasks are restored and data is accepted.
      responses:
        '200': {description: Ready.}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '503': {description: 'Not ready.'}
  /-/healthy:
    get:
      operationId: promHealthy
      tags: [server]
      summary: The same as /health, for probes of Prometheus and Alertmanager.
      responses:
        '200': {description: It is healthy., content: {application/json: {schema: {$ref: '#/components/schemas/Health'}}}}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '503': {description: It is not., content: {application/json: {schema: {$ref: '#/components/schemas/Health'}}}}
    head:
      operationId: promHealthyHead
      tags: [server]
      summary: The same as /health, for probes of Prometheus and Alertmanager.
      responses:
        '200': {description: It is healthy.}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '503': {description: It is not.}
  /-/ready:
    get:
      operationId: promReady
      tags: [server]
      summary: The same as /ready, for probes of Prometheus and Alertmanager.
      responses:
        '200': {description: It is ready., content: {application/json: {schema: {$ref: '#/components/schemas/Health'}}}}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '503': {description: It is not., content: {application/json: {schema: {$ref: '#/components/schemas/Health'}}}}
    head:
      operationId: promReadyHead
      tags: [server]
      summary: The same as /ready, for probes of Prometheus and Alertmanager.
      responses:
        '200': {description: It is ready.}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '503': {description: It is not.}
  /-/reload:
    post:
      operationId: reloadFiles
      tags: [server]
      summary: Read the configuration, certificates and load directory of this member again, as SIGHUP does.
      responses:
        '200': {description: All files were applied.}
        '500': {description: A file cannot be used. Its previous state stays in effect., content: {text/plain: {schema: {type: string}}}}
        '503': {description: The server is not ready or is busy., content: {text/plain: {schema: {type: string}}}}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
  /ping:
    get:
      operationId: pingRoot
      tags: [server]
      summary: Check whether the server answers, as clients of InfluxDB do.
      responses:
        '204': {description: It is.}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
    head:
      operationId: pingRootHead
      tags: [server]
      summary: Check whether the server answers, as clients of InfluxDB do.
      responses:
        '204': {description: It is.}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
  /kapacitor/v1/ping:
    get:
      operationId: ping
      tags: [server]
      summary: Check whether the server answers.
      responses:
        '204': {description: It is.}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
    head:
      operationId: pingHead
      tags: [server]
      summary: Check whether the server answers.
      responses:
        '204': {description: It is.}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
  /kapacitor/v1/write:
    post:
      operationId: write
      tags: [data]
      summary: Write points.
      description: 'Line protocol of InfluxDB. Lines that cannot be read are left out, and the answer is 400: JSON with "partial
        write" when other lines were taken, else plain text.'
      parameters:
      - {$ref: '#/components/parameters/db'}
      - {$ref: '#/components/parameters/rp'}
      - {$ref: '#/components/parameters/precision'}
      - {$ref: '#/components/parameters/consistency'}
      requestBody:
        required: true
        content:
          text/plain:
            schema: {type: string}
      responses:
        '204': {description: All points were accepted.}
        '400': {$ref: '#/components/responses/WriteRefused'}
        '413': {$ref: '#/components/responses/WriteTooLarge'}
        '500': {$ref: '#/components/responses/WriteFailed'}
        '503': {$ref: '#/components/responses/WriteLater'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
  /write:
    post:
      operationId: writeAtRoot
      tags: [data]
      summary: Write points.
      description: 'Line protocol of InfluxDB. Lines that cannot be read are left out, and the answer is 400: JSON with "partial
        write" when other lines were taken, else plain text.'
      parameters:
      - {$ref: '#/components/parameters/db'}
      - {$ref: '#/components/parameters/rp'}
      - {$ref: '#/components/parameters/precision'}
      - {$ref: '#/components/parameters/consistency'}
      requestBody:
        required: true
        content:
          text/plain:
            schema: {type: string}
      responses:
        '204': {description: All points were accepted.}
        '400': {$ref: '#/components/responses/WriteRefused'}
        '413': {$ref: '#/components/responses/WriteTooLarge'}
        '500': {$ref: '#/components/responses/WriteFailed'}
        '503': {$ref: '#/components/responses/WriteLater'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
  /api/v2/write:
    post:
      operationId: writeV2
      tags: [data]
      summary: Write points as to InfluxDB 2.
      description: 'Line protocol. For the replication of InfluxDB 2, Telegraf and client libraries.'
      parameters:
      - {name: bucket, in: query, schema: {type: string}, description: 'DATABASE/POLICY, or DATABASE for the default policy.'}
      - {name: org, in: query, schema: {type: string}, description: 'Any.'}
      - {name: orgID, in: query, schema: {type: string}, description: 'Any.'}
      - {name: precision, in: query, schema: {type: string}, description: 'ns, us, ms or s.'}
      requestBody:
        required: true
        content:
          text/plain:
            schema: {type: string}
      responses:
        '204': {description: 'All points were accepted. A replication of InfluxDB 2 also gets this status if invalid lines were left out.'}
        '400': {description: 'The request is invalid, or some of its points are. The valid points were accepted.'}
        '413': {$ref: '#/components/responses/WriteTooLarge'}
        '500': {$ref: '#/components/responses/WriteFailed'}
        '503': {$ref: '#/components/responses/WriteLater'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
  /api/v3/write_lp:
    post:
      operationId: writeV3
      tags: [data]
      summary: Write points as to InfluxDB 3.
      description: 'Line protocol.'
      parameters:
      - {name: db, in: query, schema: {type: string}, description: 'The database.'}
      - {name: precision, in: query, schema: {type: string}, description: 'auto, nanosecond, microsecond, millisecond or second.'}
      - {name: accept_partial, in: query, schema: {type: string}, description: 'false: one invalid line refuses the whole request. By default the valid lines are accepted.'}
      - {name: no_sync, in: query, schema: {type: string}, description: 'Any.'}
      requestBody:
        required: true
        content:
          text/plain:
            schema: {type: string}
      responses:
        '204': {description: All points were accepted.}
        '400': {description: 'Some lines are invalid: `data` lists them. The others were accepted, unless accept_partial is false.'}
        '413': {$ref: '#/components/responses/WriteTooLarge'}
        '500': {$ref: '#/components/responses/WriteFailed'}
        '503': {$ref: '#/components/responses/WriteLater'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
  /api/v1/prom/write:
    post:
      operationId: writePrometheus
      tags: [data]
      summary: Write samples as Prometheus does.
      description: 'Remote write 1.0 and 2.0, selected by the Content-Type.'
      parameters:
      - {name: db, in: query, schema: {type: string}, description: 'The database.'}
      - {name: rp, in: query, schema: {type: string}, description: 'The retention policy.'}
      requestBody:
        required: true
        content:
          application/x-protobuf:
            schema: {type: string}
      responses:
        '204': {description: All points were accepted.}
        '400': {description: 'The request is invalid, or some of its points are. The valid points were accepted.'}
        '413': {$ref: '#/components/responses/WriteTooLarge'}
        '415': {description: The format of the message is not supported.}
        '500': {$ref: '#/components/responses/WriteFailed'}
        '503': {$ref: '#/components/responses/WriteLater'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
  /query:
    get:
      operationId: queryGet
      tags: [data]
      summary: Answer the statements that writers send to InfluxDB at their start.
      description: 'All other statements are answered with an error.'
      parameters:
      - {name: q, in: query, schema: {type: string}, description: 'CREATE and SHOW of databases and retention policies, and SHOW MEASUREMENTS, are answered.'}
      - {name: db, in: query, schema: {type: string}, description: Database of SHOW MEASUREMENTS and SHOW RETENTION POLICIES.}
      responses:
        '200': {description: The results of each statement., content: {application/json: {schema: {type: object}}}}
        '400': {description: The statement is missing.}
        '413': {$ref: '#/components/responses/WriteTooLarge'}
        '500': {$ref: '#/components/responses/WriteFailed'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
    post:
      operationId: queryPost
      tags: [data]
      summary: Answer the statements that writers send to InfluxDB at their start.
      description: 'All other statements are answered with an error.'
      parameters:
      - {name: q, in: query, schema: {type: string}, description: 'CREATE and SHOW of databases and retention policies, and SHOW MEASUREMENTS, are answered.'}
      - {name: db, in: query, schema: {type: string}, description: Database of SHOW MEASUREMENTS and SHOW RETENTION POLICIES.}
      responses:
        '200': {description: The results of each statement., content: {application/json: {schema: {type: object}}}}
        '400': {description: The statement is missing.}
        '413': {$ref: '#/components/responses/WriteTooLarge'}
        '500': {$ref: '#/components/responses/WriteFailed'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
  /api/v2/status:
    get:
      operationId: amStatus
      tags: [alerts]
      summary: The cluster.
      responses:
        '200': {description: The format of Alertmanager., content: {application/json: {schema: {}}}}
        '400': {description: A parameter or the body is invalid.}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
  /api/v2/receivers:
    get:
      operationId: amReceivers
      tags: [alerts]
      summary: Topics, as receivers.
      responses:
        '200': {description: The format of Alertmanager., content: {application/json: {schema: {}}}}
        '400': {description: A parameter or the body is invalid.}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
  /api/v2/alerts:
    get:
      operationId: amAlerts
      tags: [alerts]
      summary: 'List alerts: event IDs that are not OK.'
      parameters:
      - {name: filter, in: query, schema: {type: string}, description: 'host=~"web.*"; may be given several times.'}
      - {name: active, in: query, schema: {type: string}, description: 'false: only silenced alerts.'}
      - {name: silenced, in: query, schema: {type: string}, description: 'false: without silenced alerts.'}
      - {name: inhibited, in: query, schema: {type: string}, description: 'false: without inhibited alerts.'}
      - {name: unprocessed, in: query, schema: {type: string}, description: 'Any.'}
      - {name: receiver, in: query, schema: {type: string}, description: 'Only alerts of these topics; a regular expression.'}
      responses:
        '200': {description: The format of Alertmanager., content: {application/json: {schema: {}}}}
        '400': {description: A parameter or the body is invalid.}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
    post:
      operationId: amPostAlerts
      tags: [alerts]
      summary: Raise alerts, repeat or end them.
      description: 'In the format of Prometheus. Each alert becomes an event of the topic in its label topic. It goes to the topic
        alertmanager if it has no such label, or if only that topic has handlers.'
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: array
              items:
                type: object
                required: [labels]
                properties:
                  labels: {type: object, additionalProperties: {type: string}}
                  annotations: {type: object, additionalProperties: {type: string}}
                  startsAt: {type: string, format: date-time}
                  endsAt: {type: string, format: date-time}
                  generatorURL: {type: string}
                  cell: {type: object, description: 'What the handler alertmanager adds with the option forward. Only Kapacitor writes and reads it.'}
      responses:
        '200': {description: All alerts were accepted.}
        '400': {description: 'Some alerts are invalid; the others were accepted.', content: {application/json: {schema: {type: string}}}}
        '413': {description: The body is too large or has too many values; no alert was accepted.}
        '422': {description: An alert has no labels; no alert was accepted.}
        '429': {description: 'Memory is exhausted, so new alerts of topics with many were refused; the others were accepted.', content: {application/json: {schema: {type: string}}}}
        '503': {description: 'The member takes no data, or the leader has not confirmed the alerts within 5 s.'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
  /v2/alerts:
    post:
      operationId: opsgenieCreateAlert
      tags: [alerts]
      summary: Create an alert, as in Opsgenie's API.
      description: 'The key is a token in the header Authorization: GenieKey TOKEN. docs/guides/senders.md has the rules.'
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/OpsgenieAlert'}
      responses:
        '202':
          description: The leader has executed the request.
          content:
            application/json:
              schema: {$ref: '#/components/schemas/OpsgenieResponse'}
        '422': {description: 'The body has no message, or the alert is open but reaches no handler.'}
        '429': {description: 'Memory is exhausted, or 100,000 alerts are open.'}
        '503': {description: 'The member accepts no alerts, or the leader has not confirmed the request within 5 s.'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}

  /v2/alerts/{alias}/{action}:
    parameters:
    - {name: alias, in: path, required: true, schema: {type: string}, description: The alert's alias.}
    - {name: action, in: path, required: true, schema: {type: string}, description: 'acknowledge, unacknowledge, close, notes, message or description.'}
    post:
      operationId: opsgenieChangeAlert
      tags: [alerts]
      summary: Change an alert that was created through Opsgenie's API.
      responses:
        '202':
          description: The leader has executed the request.
          content:
            application/json:
              schema: {$ref: '#/components/schemas/OpsgenieResponse'}
        '404': {description: The action is not supported.}
        '422': {description: 'The body is invalid, identifierType is tiny, or a retry is outdated.'}
        '503': {description: 'The member accepts no alerts, the leader has not confirmed the request within 5 s, or the alert has changed while the request was waiting.'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
    put:
      operationId: opsgenieUpdateAlert
      tags: [alerts]
      summary: The same as POST. Alertmanager updates the message and the description with it.
      requestBody:
        content:
          application/json:
            schema: {type: object}
      responses:
        '202': {description: The leader has executed the request.}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}

  /v2/alerts/requests/{request}:
    parameters:
    - {name: request, in: path, required: true, schema: {type: string}, description: The requestId of a response with the status 202.}
    get:
      operationId: opsgenieShowRequest
      tags: [alerts]
      summary: Get the result of a request, as in Opsgenie's API.
      responses:
        '200': {description: 'The member data has success, which is always true, and the alias of the alert as its alertId.'}
        '404': {description: This is no requestId.}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}

  /v2/heartbeats/{heartbeat}/ping:
    parameters:
    - {name: heartbeat, in: path, required: true, schema: {type: string}, description: Its name.}
    head:
      operationId: opsgeniePingHead
      tags: [alerts]
      summary: Ping a heartbeat, as in Opsgenie's API.
      responses:
        '202': {description: The leader has executed the request.}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
    get:
      operationId: opsgeniePingGet
      tags: [alerts]
      summary: Ping a heartbeat, as in Opsgenie's API.
      responses:
        '202':
          description: The leader has executed the request.
          content:
            application/json:
              schema: {$ref: '#/components/schemas/OpsgenieResponse'}
        '404': {description: No heartbeat has this name.}
        '503': {description: 'The member accepts no alerts, or the leader has not confirmed the request within 5 s.'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
    post:
      operationId: opsgeniePingPost
      tags: [alerts]
      summary: Ping a heartbeat, as in Opsgenie's API.
      responses:
        '202':
          description: The leader has executed the request.
          content:
            application/json:
              schema: {$ref: '#/components/schemas/OpsgenieResponse'}
        '404': {description: No heartbeat has this name.}
        '503': {description: 'The member accepts no alerts, or the leader has not confirmed the request within 5 s.'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
    put:
      operationId: opsgeniePingPut
      tags: [alerts]
      summary: Ping a heartbeat, as in Opsgenie's API.
      requestBody:
        description: The body is ignored.
        content:
          application/json:
            schema: {type: object}
      responses:
        '202':
          description: The leader has executed the request.
          content:
            application/json:
              schema: {$ref: '#/components/schemas/OpsgenieResponse'}
        '404': {description: No heartbeat has this name.}
        '503': {description: 'The member accepts no alerts, or the leader has not confirmed the request within 5 s.'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
    patch:
      operationId: opsgeniePingPatch
      tags: [alerts]
      summary: Ping a heartbeat, as in Opsgenie's API.
      requestBody:
        description: The body is ignored.
        content:
          application/json:
            schema: {type: object}
      responses:
        '202':
          description: The leader has executed the request.
          content:
            application/json:
              schema: {$ref: '#/components/schemas/OpsgenieResponse'}
        '404': {description: No heartbeat has this name.}
        '503': {description: 'The member accepts no alerts, or the leader has not confirmed the request within 5 s.'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}

  /v2/{path}:
    parameters:
    - {name: path, in: path, required: true, schema: {type: string}, description: Any other path of Opsgenie's API.}
    get:
      operationId: opsgenieRefuseGet
      x-refusal: true
      tags: [alerts]
      summary: Refuse the other requests of Opsgenie's API.
      responses:
        '404':
          description: The message names the requests that are supported.
          content:
            application/json:
              schema: {$ref: '#/components/schemas/OpsgenieResponse'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
    post:
      operationId: opsgenieRefusePost
      x-refusal: true
      tags: [alerts]
      summary: Refuse the other requests of Opsgenie's API.
      responses:
        '404':
          description: The message names the requests that are supported.
          content:
            application/json:
              schema: {$ref: '#/components/schemas/OpsgenieResponse'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
    put:
      operationId: opsgenieRefusePut
      x-refusal: true
      tags: [alerts]
      summary: Refuse the other requests of Opsgenie's API.
      requestBody:
        description: The body is ignored.
        content:
          application/json:
            schema: {type: object}
      responses:
        '404':
          description: The message names the requests that are supported.
          content:
            application/json:
              schema: {$ref: '#/components/schemas/OpsgenieResponse'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
    patch:
      operationId: opsgenieRefusePatch
      x-refusal: true
      tags: [alerts]
      summary: Refuse the other requests of Opsgenie's API.
      requestBody:
        description: The body is ignored.
        content:
          application/json:
            schema: {type: object}
      responses:
        '404':
          description: The message names the requests that are supported.
          content:
            application/json:
              schema: {$ref: '#/components/schemas/OpsgenieResponse'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
    delete:
      operationId: opsgenieRefuseDelete
      x-refusal: true
      tags: [alerts]
      summary: Refuse the other requests of Opsgenie's API.
      responses:
        '404':
          description: The message names the requests that are supported.
          content:
            application/json:
              schema: {$ref: '#/components/schemas/OpsgenieResponse'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}

  /api/v2/alerts/groups:
    get:
      operationId: amGroups
      tags: [alerts]
      summary: List alerts by topic.
      parameters:
      - {name: filter, in: query, schema: {type: string}, description: 'host=~"web.*"; may be given several times.'}
      - {name: active, in: query, schema: {type: string}, description: 'false: only silenced alerts.'}
      - {name: silenced, in: query, schema: {type: string}, description: 'false: without silenced alerts.'}
      - {name: inhibited, in: query, schema: {type: string}, description: 'false: without inhibited alerts.'}
      - {name: unprocessed, in: query, schema: {type: string}, description: 'Any.'}
      - {name: receiver, in: query, schema: {type: string}, description: 'Only alerts of these topics; a regular expression.'}
      responses:
        '200': {description: The format of Alertmanager., content: {application/json: {schema: {}}}}
        '400': {description: A parameter or the body is invalid.}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
  /api/v2/silences:
    get:
      operationId: amSilences
      tags: [alerts]
      summary: Silences.
      parameters:
      - {name: filter, in: query, schema: {type: string}, description: 'host=~"web.*": silences that have this matcher; may be given several times.'}
      - {name: active, in: query, schema: {type: string}, description: 'false: without these.'}
      - {name: pending, in: query, schema: {type: string}, description: 'false: without these.'}
      - {name: expired, in: query, schema: {type: string}, description: 'false: without these.'}
      responses:
        '200': {description: The format of Alertmanager., content: {application/json: {schema: {}}}}
        '400': {description: A parameter or the body is invalid.}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
    post:
      operationId: amSilence
      tags: [alerts]
      summary: Create or replace a silence.
      requestBody:
        required: true
        content:
          application/json:
            schema: {type: object}
      responses:
        '200': {description: The format of Alertmanager., content: {application/json: {schema: {}}}}
        '400': {description: 'It would match nearly all alerts, or its times are invalid.'}
        '404': {description: There is no silence with this ID.}
        '422': {description: A required field is missing.}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
  /api/v2/silence/{silence}:
    parameters:
    - {$ref: '#/components/parameters/silence'}
    get:
      operationId: amShowSilence
      tags: [alerts]
      summary: One silence.
      responses:
        '200': {description: The format of Alertmanager., content: {application/json: {schema: {}}}}
        '404': {description: There is no silence with this ID.}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
    delete:
      operationId: amExpireSilence
      tags: [alerts]
      summary: End a silence.
      responses:
        '200': {description: The format of Alertmanager., content: {application/json: {schema: {}}}}
        '404': {description: There is no silence with this ID.}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
  /api/v1/alerts:
    get:
      operationId: promAlerts
      tags: [alerts]
      summary: 'List alerts: event IDs that are not OK.'
      responses:
        '200': {description: The format of Prometheus., content: {application/json: {schema: {}}}}
        '400': {description: A parameter or the body is invalid.}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
    post:
      operationId: amPostAlertsV1
      tags: [alerts]
      summary: The same as POST /api/v2/alerts, for clients of version 1 of Alertmanager's API.
      requestBody:
        required: true
        content: {application/json: {schema: {type: array, items: {type: object}}}}
      responses:
        '200': {description: All alerts were accepted., content: {application/json: {schema: {type: object}}}}
        '400': {description: 'Some alerts are invalid; the others were accepted.'}
        '422': {description: An alert has no labels; no alert was accepted.}
        '503': {description: 'The member takes no data, or the leader has not confirmed the alerts within 5 s.'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
  /api/v1/rules:
    get:
      operationId: promRules
      tags: [alerts]
      summary: List enabled tasks as rules, with their pending and firing alerts and their health on this member.
      parameters:
      - {name: task, in: query, schema: {type: string}, description: 'Only this task. A member that runs it answers.'}
      - {name: type, in: query, schema: {type: string}, description: 'Any.'}
      responses:
        '200': {description: The format of Prometheus., content: {application/json: {schema: {}}}}
        '400': {description: A parameter or the body is invalid.}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
  /api/v1/query_range:
    get:
      operationId: promQueryRange
      tags: [alerts]
      summary: Ask the store of a task for past values of its first queryProm.
      parameters:
      - {name: task, in: query, schema: {type: string}, description: 'The ID of the task.'}
      - {name: start, in: query, schema: {type: string}, description: 'Seconds since 1970.'}
      - {name: end, in: query, schema: {type: string}, description: 'Seconds since 1970.'}
      - {name: step, in: query, schema: {type: string}, description: 'Seconds.'}
      responses:
        '200': {description: The response of the store., content: {application/json: {schema: {}}}}
        '400': {description: 'A parameter is invalid, or the store refuses the query.'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
        '502': {description: The store has failed.}
  /api/v1/status/buildinfo:
    get:
      operationId: promBuild
      tags: [alerts]
      summary: Show the version.
      responses:
        '200': {description: The format of Prometheus., content: {application/json: {schema: {}}}}
        '400': {description: A parameter or the body is invalid.}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
  /api/v1/query:
    get:
      operationId: promQueryGet
      tags: [alerts]
      summary: Answers Grafana's test of a data source.
      description: 'A query that needs no data, a sum of numbers. There are no metrics here.'
      parameters:
      - {name: query, in: query, schema: {type: string}, description: 'Such as 1+1.'}
      - {name: time, in: query, schema: {type: string}, description: 'Any.'}
      - {name: timeout, in: query, schema: {type: string}, description: 'Any.'}
      - {name: limit, in: query, schema: {type: string}, description: 'Any.'}
      responses:
        '200': {description: The format of Prometheus., content: {application/json: {schema: {}}}}
        '400': {description: The query needs data.}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
    post:
      operationId: promQueryPost
      tags: [alerts]
      summary: Answers Grafana's test of a data source.
      description: 'A query that needs no data, a sum of numbers. There are no metrics here.'
      parameters:
      - {name: query, in: query, schema: {type: string}, description: 'Such as 1+1.'}
      - {name: time, in: query, schema: {type: string}, description: 'Any.'}
      - {name: timeout, in: query, schema: {type: string}, description: 'Any.'}
      - {name: limit, in: query, schema: {type: string}, description: 'Any.'}
      responses:
        '200': {description: The format of Prometheus., content: {application/json: {schema: {}}}}
        '400': {description: The query needs data.}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
  /kapacitor/v1/tasks:
    get:
      operationId: listTasks
      tags: [tasks]
      summary: List tasks, by ID.
      parameters:
      - {$ref: '#/components/parameters/pattern'}
      - {$ref: '#/components/parameters/taskFields'}
      - {$ref: '#/components/parameters/offset'}
      - {$ref: '#/components/parameters/limit'}
      - {$ref: '#/components/parameters/scriptFormat'}
      - {$ref: '#/components/parameters/dotView'}
      responses:
        '200':
          description: The tasks.
          content:
            application/json:
              schema:
                type: object
                required: [tasks]
                properties:
                  tasks:
                    type: array
                    items: {$ref: '#/components/schemas/Task'}
        '400': {$ref: '#/components/responses/BadRequest'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
    post:
      operationId: createTask
      tags: [tasks]
      summary: Create a task.
      description: Without an ID the task gets a random one. dbrps are required, here or in the script.
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/TaskDefinition'}
      responses:
        '200':
          description: The task.
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Task'}
        '400': {$ref: '#/components/responses/BadRequest'}
        '413': {$ref: '#/components/responses/TooLarge'}
        '500': {$ref: '#/components/responses/Failed'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
  /kapacitor/v1/tasks/{task}:
    parameters:
    - {$ref: '#/components/parameters/task'}
    get:
      operationId: showTask
      tags: [tasks]
      summary: Show a task.
      description: Users without `api` get `***` in place of the keys in scripts and vars, here as in lists, versions and templates.
      parameters:
      - {$ref: '#/components/parameters/scriptFormat'}
      - {$ref: '#/components/parameters/dotView'}
      - {$ref: '#/components/parameters/replayId'}
      - {$ref: '#/components/parameters/warnings'}
      - {$ref: '#/components/parameters/cost'}
      responses:
        '200':
          description: The task.
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Task'}
        '400': {$ref: '#/components/responses/BadRequest'}
        '404': {$ref: '#/components/responses/NotFound'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
    patch:
      operationId: updateTask
      tags: [tasks]
      summary: Change a task.
      description: What is not given stays, unless replace is true; dbrps and vars are replaced as a whole; another id renames, and starts the task anew. Otherwise a running task
        goes on with its old definition until it is disabled and enabled.
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/TaskDefinition'}
      responses:
        '200':
          description: The task.
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Task'}
        '409':
          description: The task has a newer version than if-version.
          content:
            application/json:
              schema:
                type: object
                required: [error, newer]
                properties:
                  error: {type: string}
                  newer: {$ref: '#/components/schemas/VersionWithRule'}
        '400': {$ref: '#/components/responses/BadRequest'}
        '404': {$ref: '#/components/responses/NotFound'}
        '413': {$ref: '#/components/responses/TooLarge'}
        '500': {$ref: '#/components/responses/Failed'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
    delete:
      operationId: deleteTask
      tags: [tasks]
      summary: Delete a task.
      responses:
        '204': {description: The task is deleted.}
        '500': {$ref: '#/components/responses/Failed'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
  /kapacitor/v1/tasks/{task}/versions:
    parameters:
    - {$ref: '#/components/parameters/task'}
    get:
      operationId: listVersions
      tags: [tasks]
      summary: List the versions of a task, the latest first.
      description: Each change of the script, vars, dbrps or type makes one. The latest 50 are stored, fewer when they are large. An
        httpOut node with the endpoint "versions" has precedence.
      responses:
        '200':
          description: The versions.
          content:
            application/json:
              schema:
                type: object
                required: [versions]
                properties:
                  file: {type: string, description: 'The file that defines the task, if there is one: tasks/cpu.tick.'}
                  versions:
                    type: array
                    items: {$ref: '#/components/schemas/Version'}
        '404': {$ref: '#/components/responses/NotFound'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
  /kapacitor/v1/tasks/{task}/versions/{version}:
    parameters:
    - {$ref: '#/components/parameters/task'}
    - {name: version, in: path, required: true, schema: {type: integer, minimum: 1}}
    get:
      operationId: showVersion
      tags: [tasks]
      summary: Show a version of a task with its script.
      responses:
        '200':
          description: The version.
          content:
            application/json:
              schema: {$ref: '#/components/schemas/VersionWithRule'}
        '400': {$ref: '#/components/responses/BadRequest'}
        '404': {$ref: '#/components/responses/NotFound'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
  /kapacitor/v1/definitions/versions/{folder}/{id}:
    parameters:
    - {name: folder, in: path, required: true, schema: {type: string, enum: [handlers, heartbeats, people, schedules]}}
    - {name: id, in: path, required: true, schema: {type: string}, description: 'For a handler TOPIC/ID.'}
    get:
      operationId: showDefinitionVersion
      tags: [tasks]
      summary: Show the version of a handler, a heartbeat, a person or a schedule, and its file. Request it before the definition that you want to change.
      responses:
        '200':
          description: The version and the file.
          content:
            application/json:
              schema:
                type: object
                required: [file]
                properties:
                  version: {type: string, description: 'For `if-version`. It is `none` if the definition does not exist, and absent for users without `api`.'}
                  file: {type: string, description: 'The file from which it was applied or loaded, or an empty text.'}
        '404': {$ref: '#/components/responses/NotFound'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}

  /kapacitor/v1/definitions/files:
    get:
      operationId: listDefinitionFiles
      tags: [tasks]
      summary: List the files from which handlers, heartbeats, people and schedules come.
      responses:
        '200':
          description: The files.
          content:
            application/json:
              schema: {$ref: '#/components/schemas/DefinitionFiles'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
    patch:
      operationId: changeDefinitionFiles
      tags: [tasks]
      summary: Set the files of up to 1,000 definitions. An empty name removes the file, and unknown definitions are skipped.
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/DefinitionFiles'}
      responses:
        '204': {description: They are stored.}
        '400': {$ref: '#/components/responses/BadRequest'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}

  /kapacitor/v1/definitions/check:
    get:
      operationId: listHints
      tags: [tasks]
      summary: Validate the stored definitions against the present configuration and the recent input.
      parameters:
      - {name: task, in: query, description: Only this task. It may be disabled., schema: {type: string}}
      - {name: series, in: query, description: Also ask the stores which selectors of rules in PromQL have no series., schema: {type: boolean}}
      responses:
        '200':
          description: The hints about enabled tasks, handlers, people and schedules.
          content:
            application/json:
              schema:
                type: object
                required: [hints]
                properties:
                  hints: {type: array, items: {$ref: '#/components/schemas/Hint'}}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
    post:
      operationId: checkDefinitions
      tags: [tasks]
      summary: Validate definitions together with those of the server, and change nothing.
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              properties:
                tasks: {type: object, description: 'Definitions by ID, like the next five. A task or a person that is null is the stored one.'}
                templates: {type: object}
                handlers: {type: object, description: By TOPIC/ID. Each has its topic and ID.}
                inhibitions: {type: object}
                heartbeats: {type: object}
                people: {type: object}
                schedules: {type: object}
                expressions: {type: object, description: PromQL by the IDs of tasks. Its store checks it.}
                series: {type: boolean, description: Also warn of new selectors in these expressions that have no series.}
                stores: {type: object, description: The names of stores by the IDs of those tasks that do not use the default store.}
                complete: {type: array, items: {type: string}, description: Kinds of which no other definitions will exist.}
                configures: {type: array, items: {type: string}, description: Sections of the configuration that will change.}
                force: {type: boolean, description: 'The removal of a person whom a schedule or an override still names is a warning, not an error.'}
      responses:
        '200':
          description: What was found. The server would refuse a definition with an error.
          content:
            application/json:
              schema:
                type: object
                required: [findings]
                properties:
                  hints: {type: array, items: {$ref: '#/components/schemas/Hint'}}
                  findings:
                    type: array
                    items:
                      type: object
                      required: [kind, id, severity, check, message]
                      properties:
                        kind: {type: string}
                        id: {type: string}
                        severity: {type: string, enum: [warning, error]}
                        field: {type: string, description: 'The invalid field as a JSON pointer, such as /rotations/1/hours, if it is known.'}
                        reason: {type: string, description: The part of the message that says what is wrong with that field.}
                        check:
                          type: string
                          enum: [script, invalid, match, no-recovery, dropped-tag, shared-id, no-handler, unknown-name, disabled, in-use]
                        message: {type: string}
                        line: {type: integer}
                        character: {type: integer}
                        tag: {type: string, description: Of dropped-tag.}
        '400': {$ref: '#/components/responses/BadRequest'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
  /kapacitor/v1/definitions/applied:
    get:
      operationId: listAppliedFiles
      tags: [tasks]
      summary: List the definitions that kapacitor apply has stored, and who has changed them since.
      responses:
        '200':
          description: The definitions.
          content:
            application/json:
              schema:
                type: object
                required: [applied, may-change]
                properties:
                  applied: {type: object, description: 'By folder and ID, the file and the owner, and after a change the edit, with its user and time if they are known.'}
                  may-change: {type: object, description: 'For each folder, whether the caller may change its definitions and see their secrets.'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
    patch:
      operationId: recordAppliedFiles
      tags: [tasks]
      summary: Record the files of up to 1,000 definitions. Unknown definitions, and folders that the caller may not change, are skipped.
      requestBody:
        required: true
        content:
          application/json:
            schema: {type: object, description: 'By folder and ID, the texts file, owner, digest and secrets. The client chooses how it makes the last two.'}
      responses:
        '204': {description: They are stored.}
        '400': {$ref: '#/components/responses/BadRequest'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
  /kapacitor/v1/definitions/compare:
    post:
      operationId: compareAppliedFiles
      tags: [tasks]
      summary: Compare the digests of files with the recorded ones.
      requestBody:
        required: true
        content:
          application/json:
            schema: {type: object, description: 'By folder and ID, the texts digest and secrets.'}
      responses:
        '200':
          description: The results.
          content:
            application/json:
              schema: {type: object, description: 'By folder and ID, same-file and same-secrets. The latter is false unless the caller may change the folder.'}
        '400': {$ref: '#/components/responses/BadRequest'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
  /kapacitor/v1/definitions/compare/config:
    post:
      operationId: compareOptions
      tags: [tasks]
      summary: Name the options of an element of the configuration that have other values, also if they are secret.
      requestBody:
        required: true
        content:
          application/json:
            schema: {type: object, required: [section, options], properties: {section: {type: string}, element: {type: string}, options: {type: object}}}
      responses:
        '200':
          description: The names.
          content:
            application/json:
              schema: {type: object, required: [different], properties: {different: {type: array, items: {type: string}}}}
        '400': {$ref: '#/components/responses/BadRequest'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
  /kapacitor/v1/definitions/compare/password:
    post:
      operationId: comparePassword
      tags: [tasks]
      summary: Say whether a user has this password.
      requestBody:
        required: true
        content:
          application/json:
            schema: {type: object, required: [name, password], properties: {name: {type: string}, password: {type: string}}}
      responses:
        '200':
          description: The result.
          content:
            application/json:
              schema: {type: object, required: [same], properties: {same: {type: boolean}}}
        '400': {$ref: '#/components/responses/BadRequest'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
  /kapacitor/v1/definitions/plan:
    post:
      operationId: planDefinitions
      tags: [tasks]
      summary: List the open and recent alerts that would stop or start paging after a change, and change nothing.
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              properties:
                tasks: {type: object, description: 'Definitions by ID, like the next seven. Null deletes one. A task keeps what is omitted, unless it has replace.'}
                templates: {type: object}
                handlers: {type: object, description: By TOPIC/ID.}
                people: {type: object}
                schedules: {type: object}
                inhibitions: {type: object}
                silences: {type: object}
                heartbeats: {type: object}
                configures: {type: array, items: {type: string}, description: Sections of the configuration that will change. Their services are assumed to work.}
                disables: {type: array, items: {type: string}, description: Sections whose services will be switched off.}
      responses:
        '200':
          description: The effects. A change that the server would refuse has none.
          content:
            application/json:
              schema:
                type: object
                required: [examined, since, lost, gained, unknown]
                properties:
                  examined: {type: integer, description: 'The number of alerts that were routed, each once for each of its levels.'}
                  since: {type: string, format: date-time, description: The time back to which the history was searched.}
                  lost: {type: array, items: {$ref: '#/components/schemas/PageEffect'}}
                  gained: {type: array, items: {$ref: '#/components/schemas/PageEffect'}}
                  unknown: {type: array, items: {type: string}, description: What the plan cannot know about these changes.}
                  also-posted: {type: array, items: {type: string}, description: The changed tasks that have an open alert which is also posted.}
        '400': {$ref: '#/components/responses/BadRequest'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
  /kapacitor/v1/scripts/check:
    post:
      operationId: checkScript
      tags: [tasks]
      summary: Check a script, and list the values that it contains.
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              required: [script]
              properties:
                script: {type: string}
                vars: {type: object, description: As in the definition of a task.}
                template: {type: boolean, description: Vars need no value.}
      responses:
        '200':
          description: What was found. A script that cannot be parsed has errors only.
          content:
            application/json:
              schema: {$ref: '#/components/schemas/CheckedScript'}
        '400': {$ref: '#/components/responses/BadRequest'}
        '413': {$ref: '#/components/responses/TooLarge'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
  /kapacitor/v1/promql/stores:
    get:
      operationId: listPrometheusStores
      tags: [tasks]
      summary: List the names of the enabled [[prometheus]] sections. The first is the default store.
      responses:
        '200':
          description: The names.
          content:
            application/json:
              schema:
                type: object
                required: [stores]
                properties:
                  stores: {type: array, items: {type: string}}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
  /kapacitor/v1/promql/query:
    post:
      operationId: queryStore
      tags: [tasks]
      summary: Evaluate a PromQL expression at a store, now or over a range.
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              required: [expr]
              properties:
                expr: {type: string}
                store: {type: string, description: The default store without it.}
                start: {type: integer, description: 'In seconds since 1970, as is end.'}
                end: {type: integer}
                step: {type: integer, description: 'In seconds. Without it, the expression is evaluated now.'}
      responses:
        '200':
          description: The response of the store.
          content:
            application/json:
              schema: {type: object}
        '400': {$ref: '#/components/responses/BadRequest'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
        '413': {$ref: '#/components/responses/TooLarge'}
        '502': {description: The store has failed.}
  /kapacitor/v1/promql/metrics:
    post:
      operationId: listStoreMetrics
      tags: [tasks]
      summary: List the names of the metrics of a store. It is a POST, because users who may only read must not call it.
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              properties:
                store: {type: string, description: The default store without it.}
      responses:
        '200':
          description: The response of the store.
          content:
            application/json:
              schema:
                type: object
                properties:
                  data: {type: array, items: {type: string}}
        '400': {$ref: '#/components/responses/BadRequest'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
        '413': {$ref: '#/components/responses/TooLarge'}
        '502': {description: The store has failed.}
  /kapacitor/v1/promql/convert:
    post:
      operationId: convertRules
      tags: [tasks]
      summary: Convert alerting rules of Prometheus to the scripts of their tasks, or such a script to its rule. Nothing is stored.
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              properties:
                text: {type: string, description: 'A rule file, or a group, a list of rules or a rule from one.'}
                file: {type: string, description: The name of the file of the text. It begins the IDs of the tasks.}
                script: {type: string, description: 'Instead of text. It gives no rule unless it is generated and unedited.'}
      responses:
        '200':
          description: The rules, and what is ignored in the text.
          content:
            application/json:
              schema:
                type: object
                required: [rules, warnings]
                properties:
                  warnings: {type: array, items: {type: string}}
                  rules:
                    type: array
                    items:
                      type: object
                      required: [script, file, group, rule]
                      properties:
                        id: {type: string, description: The ID of the task. It is missing if a script was given.}
                        script: {type: string}
                        file: {type: string}
                        store: {type: string}
                        group: {type: object, description: 'As in a rule file, without its rules and labels.'}
                        rule:
                          type: object
                          required: [alert, expr]
                          properties:
                            alert: {type: string}
                            expr: {type: string}
                            for: {type: string}
                            keep_firing_for: {type: string}
                            labels: {type: object, additionalProperties: {type: string}}
                            annotations: {type: object, additionalProperties: {type: string}}
        '400': {$ref: '#/components/responses/BadRequest'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
        '413': {$ref: '#/components/responses/TooLarge'}
  /kapacitor/v1/scripts/words:
    get:
      operationId: listWords
      tags: [tasks]
      summary: List the nodes, properties, handlers and functions of TICKscript, with a sentence about each.
      responses:
        '200':
          description: The words.
          content:
            application/json:
              schema:
                type: object
                required: [nodes, handlers, functions]
                properties:
                  nodes:
                    type: array
                    items: {$ref: '#/components/schemas/Word'}
                  handlers:
                    type: array
                    items: {$ref: '#/components/schemas/Word'}
                  functions:
                    type: array
                    items: {$ref: '#/components/schemas/Word'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
  /kapacitor/v1/data:
    get:
      operationId: listData
      tags: [tasks]
      summary: List what rules can read.
      description: Without parameters the measurements that were written to this member; with both the fields and tags that InfluxDB has
        of a measurement.
      parameters:
      - {name: db, in: query, schema: {type: string}}
      - {name: measurement, in: query, schema: {type: string}}
      responses:
        '200':
          description: The measurements, or the fields and tags of one.
          content:
            application/json:
              schema:
                type: object
                properties:
                  measurements:
                    type: array
                    items:
                      type: object
                      required: [db, rp, measurement]
                      properties:
                        db: {type: string}
                        rp: {type: string}
                        measurement: {type: string}
                  fields:
                    type: array
                    items:
                      type: object
                      required: [name, type]
                      properties:
                        name: {type: string}
                        type: {type: string}
                  tags:
                    type: array
                    items: {type: string}
        '400': {$ref: '#/components/responses/BadRequest'}
        '404': {$ref: '#/components/responses/NotFound'}
        '500': {$ref: '#/components/responses/Failed'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
  /kapacitor/v1/input/schema:
    get:
      operationId: showInputSchema
      tags: [tasks]
      summary: List what the input log of this member has.
      description: Databases, retention policies and measurements, each sorted by name. The parameters narrow the list.
      parameters:
      - {name: db, in: query, schema: {type: string}}
      - {name: rp, in: query, schema: {type: string}}
      - {name: measurement, in: query, schema: {type: string}}
      responses:
        '200':
          description: The measurements with their fields, tags and times.
          content:
            application/json:
              schema: {$ref: '#/components/schemas/InputSchema'}
        '400': {$ref: '#/components/responses/BadRequest'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
  /kapacitor/v1/tasks/{task}/{endpoint}:
    parameters:
    - {$ref: '#/components/parameters/task'}
    - {$ref: '#/components/parameters/endpoint'}
    get:
      operationId: showOutput
      tags: [tasks]
      summary: Show the latest data of an httpOut node.
      responses:
        '200':
          description: The latest data of each group.
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Series'}
        '404': {$ref: '#/components/responses/NotFound'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
  /kapacitor/v1/templates:
    get:
      operationId: listTemplates
      tags: [tasks]
      summary: List templates, by ID.
      parameters:
      - {$ref: '#/components/parameters/pattern'}
      - {$ref: '#/components/parameters/templateFields'}
      - {$ref: '#/components/parameters/offset'}
      - {$ref: '#/components/parameters/limit'}
      - {$ref: '#/components/parameters/scriptFormat'}
      - {$ref: '#/components/parameters/dotView'}
      responses:
        '200':
          description: The templates.
          content:
            application/json:
              schema:
                type: object
                required: [templates]
                properties:
                  templates:
                    type: array
                    items: {$ref: '#/components/schemas/Template'}
        '400': {$ref: '#/components/responses/BadRequest'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
    post:
      operationId: createTemplate
      tags: [tasks]
      summary: Create a template.
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/TemplateDefinition'}
      responses:
        '200':
          description: The template.
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Template'}
        '400': {$ref: '#/components/responses/BadRequest'}
        '413': {$ref: '#/components/responses/TooLarge'}
        '500': {$ref: '#/components/responses/Failed'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
  /kapacitor/v1/templates/{template}:
    parameters:
    - {$ref: '#/components/parameters/template'}
    get:
      operationId: showTemplate
      tags: [tasks]
      summary: Show a template.
      parameters:
      - {$ref: '#/components/parameters/scriptFormat'}
      - {$ref: '#/components/parameters/dotView'}
      responses:
        '200':
          description: The template.
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Template'}
        '400': {$ref: '#/components/responses/BadRequest'}
        '404': {$ref: '#/components/responses/NotFound'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
    patch:
      operationId: updateTemplate
      tags: [tasks]
      summary: Change a template and all its tasks. On an error nothing is changed.
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/TemplateDefinition'}
      responses:
        '200':
          description: The template.
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Template'}
        '400': {$ref: '#/components/responses/BadRequest'}
        '404': {$ref: '#/components/responses/NotFound'}
        '413': {$ref: '#/components/responses/TooLarge'}
        '500': {$ref: '#/components/responses/Failed'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
    delete:
      operationId: deleteTemplate
      tags: [tasks]
      summary: Delete a template. Its tasks continue, but cannot be enabled again.
      responses:
        '204': {description: The template is deleted.}
        '500': {$ref: '#/components/responses/Failed'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
  /kapacitor/v1/recordings:
    get:
      operationId: listRecordings
      tags: [replays]
      summary: List recordings, by date.
      parameters:
      - {$ref: '#/components/parameters/pattern'}
      - {$ref: '#/components/parameters/recordingFields'}
      - {$ref: '#/components/parameters/offset'}
      - {$ref: '#/components/parameters/limit'}
      responses:
        '200':
          description: The recordings.
          content:
            application/json:
              schema:
                type: object
                required: [recordings]
                properties:
                  recordings:
                    type: array
                    items: {$ref: '#/components/schemas/Recording'}
        '400': {$ref: '#/components/responses/BadRequest'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
  /kapacitor/v1/recordings/stream:
    post:
      operationId: recordStream
      tags: [replays]
      summary: Record the data of a stream task until a given time.
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/RecordStream'}
      responses:
        '201':
          description: The recording or replay has started.
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Recording'}
        '400': {$ref: '#/components/responses/BadRequest'}
        '404': {$ref: '#/components/responses/NotFound'}
        '500': {$ref: '#/components/responses/Failed'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
  /kapacitor/v1/recordings/batch:
    post:
      operationId: recordBatch
      tags: [replays]
      summary: Record the results of a batch task's queries for a time range.
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/RecordBatch'}
      responses:
        '201':
          description: The recording or replay has started.
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Recording'}
        '400': {$ref: '#/components/responses/BadRequest'}
        '404': {$ref: '#/components/responses/NotFound'}
        '500': {$ref: '#/components/responses/Failed'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
  /kapacitor/v1/recordings/query:
    post:
      operationId: recordQuery
      tags: [replays]
      summary: Record the result of a query.
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/RecordQuery'}
      responses:
        '201':
          description: The recording or replay has started.
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Recording'}
        '400': {$ref: '#/components/responses/BadRequest'}
        '404': {$ref: '#/components/responses/NotFound'}
        '500': {$ref: '#/components/responses/Failed'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
  /kapacitor/v1/recordings/{recording}:
    parameters:
    - {$ref: '#/components/parameters/recording'}
    get:
      operationId: showRecording
      tags: [replays]
      summary: Show a recording.
      description: One that does not exist is answered with 500, as in Kapacitor 1.5.
      responses:
        '200':
          description: It is complete.
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Recording'}
        '202':
          description: It is running.
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Recording'}
        '400': {$ref: '#/components/responses/BadRequest'}
        '500': {$ref: '#/components/responses/Failed'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
    delete:
      operationId: deleteRecording
      tags: [replays]
      summary: Delete a recording.
      responses:
        '204': {description: The recording is deleted.}
        '400': {$ref: '#/components/responses/BadRequest'}
        '500': {$ref: '#/components/responses/Failed'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
  /kapacitor/v1/replays:
    get:
      operationId: listReplays
      tags: [replays]
      summary: List replays, by date.
      parameters:
      - {$ref: '#/components/parameters/pattern'}
      - {$ref: '#/components/parameters/replayFields'}
      - {$ref: '#/components/parameters/offset'}
      - {$ref: '#/components/parameters/limit'}
      responses:
        '200':
          description: The replays.
          content:
            application/json:
              schema:
                type: object
                required: [replays]
                properties:
                  replays:
                    type: array
                    items: {$ref: '#/components/schemas/Replay'}
        '400': {$ref: '#/components/responses/BadRequest'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
    post:
      operationId: replayRecording
      tags: [replays]
      summary: Replay a recording to a task.
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/ReplayRecording'}
      responses:
        '201':
          description: The recording or replay has started.
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Replay'}
        '400': {$ref: '#/components/responses/BadRequest'}
        '404': {$ref: '#/components/responses/NotFound'}
        '500': {$ref: '#/components/responses/Failed'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
  /kapacitor/v1/replays/batch:
    post:
      operationId: replayBatch
      tags: [replays]
      summary: Replay the results of a batch task's queries for a time range, without a recording.
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/ReplayBatch'}
      responses:
        '201':
          description: The recording or replay has started.
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Replay'}
        '400': {$ref: '#/components/responses/BadRequest'}
        '404': {$ref: '#/components/responses/NotFound'}
        '500': {$ref: '#/components/responses/Failed'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
  /kapacitor/v1/replays/query:
    post:
      operationId: replayQuery
      tags: [replays]
      summary: Replay the result of a query, without a recording.
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/ReplayQuery'}
      responses:
        '201':
          description: The recording or replay has started.
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Replay'}
        '400': {$ref: '#/components/responses/BadRequest'}
        '404': {$ref: '#/components/responses/NotFound'}
        '500': {$ref: '#/components/responses/Failed'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
  /kapacitor/v1/backtests:
    post:
      operationId: backtest
      tags: [tasks]
      summary: What a rule would have sent on past data of InfluxDB. Nothing is sent or written.
      description: |
        The answer has lines of JSON: `progress`, and at the end `result` or `error`. Closing the connection ends the backtest. One
        runs at a time; others wait.
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/BacktestRequest'}
      responses:
        '200':
          description: Lines, each a BacktestLine.
          content:
            application/x-ndjson:
              schema: {type: string}
        '400': {$ref: '#/components/responses/BadRequest'}
        '404': {$ref: '#/components/responses/NotFound'}
        '503':
          description: Too many backtests wait.
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Error'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
  /kapacitor/v1/replays/{replay}:
    parameters:
    - {$ref: '#/components/parameters/replay'}
    get:
      operationId: showReplay
      tags: [replays]
      summary: Show a replay. Completed ones have statistics.
      responses:
        '200':
          description: It is complete.
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Replay'}
        '202':
          description: It is running.
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Replay'}
        '400': {$ref: '#/components/responses/BadRequest'}
        '404': {$ref: '#/components/responses/NotFound'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
    delete:
      operationId: deleteReplay
      tags: [replays]
      summary: Delete a replay.
      responses:
        '204': {description: The replay is deleted.}
        '400': {$ref: '#/components/responses/BadRequest'}
        '500': {$ref: '#/components/responses/Failed'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
  /kapacitor/v1/alerts/topics:
    get:
      operationId: listTopics
      tags: [alerts]
      summary: List topics, by ID.
      parameters:
      - {name: with-handlers, in: query, description: Also list deleted topics whose handlers still exist., schema: {type: boolean}}
      - {$ref: '#/components/parameters/pattern'}
      - {$ref: '#/components/parameters/minLevel'}
      responses:
        '200':
          description: The topics.
          content:
            application/json:
              schema:
                type: object
                required: [link, topics]
                properties:
                  link: {$ref: '#/components/schemas/Link'}
                  topics:
                    type: array
                    items: {$ref: '#/components/schemas/Topic'}
        '400': {$ref: '#/components/responses/BadRequest'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
  /kapacitor/v1/alerts/topics/{topic}:
    parameters:
    - {$ref: '#/components/parameters/topic'}
    get:
      operationId: showTopic
      tags: [alerts]
      summary: Show a topic.
      responses:
        '200':
          description: The topic.
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Topic'}
        '404': {$ref: '#/components/responses/NotFound'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
    delete:
      operationId: deleteTopic
      tags: [alerts]
      summary: Delete a topic with its events and their states.
      responses:
        '204': {description: The topic is deleted.}
        '202': {description: The leader has not deleted the topic within 5 s. The member keeps the request in memory until one does.}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
  /kapacitor/v1/alerts/topics/{topic}/events:
    parameters:
    - {$ref: '#/components/parameters/topic'}
    get:
      operationId: listEvents
      tags: [alerts]
      summary: List the events of a topic.
      parameters:
      - {$ref: '#/components/parameters/minLevel'}
      - name: details
        in: query
        description: Without the details a list is much smaller.
        schema: {type: boolean, default: true}
      responses:
        '200':
          description: The events.
          content:
            application/json:
              schema:
                type: object
                required: [link, topic, events]
                properties:
                  link: {$ref: '#/components/schemas/Link'}
                  topic: {type: string}
                  events:
                    type: array
                    items: {$ref: '#/components/schemas/Event'}
        '400': {$ref: '#/components/responses/BadRequest'}
        '404': {$ref: '#/components/responses/NotFound'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
  /kapacitor/v1/alerts/topics/{topic}/events/{event}:
    parameters:
    - {$ref: '#/components/parameters/topic'}
    - {$ref: '#/components/parameters/event'}
    get:
      operationId: showEvent
      tags: [alerts]
      summary: Show an event.
      responses:
        '200':
          description: The event.
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Event'}
        '404': {$ref: '#/components/responses/NotFound'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
  /kapacitor/v1/alerts/topics/{topic}/handlers:
    parameters:
    - {$ref: '#/components/parameters/topic'}
    get:
      operationId: listHandlers
      tags: [alerts]
      summary: List the handlers of a topic.
      parameters:
      - {$ref: '#/components/parameters/pattern'}
      responses:
        '200':
          description: The handlers; null for the topic of an alert node of its own.
          content:
            application/json:
              schema:
                type: object
                required: [link, topic, handlers]
                properties:
                  link: {$ref: '#/components/schemas/Link'}
                  topic: {type: string}
                  handlers:
                    type: array
                    nullable: true
                    items: {$ref: '#/components/schemas/Handler'}
        '400': {$ref: '#/components/responses/BadRequest'}
        '404': {$ref: '#/components/responses/NotFound'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
    post:
      operationId: createHandler
      tags: [alerts]
      summary: Create a handler of a topic.
      description: Unknown options are refused with their names.
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/HandlerDefinition'}
      responses:
        '200':
          description: The handler.
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Handler'}
        '400': {$ref: '#/components/responses/BadRequest'}
        '500': {$ref: '#/components/responses/Failed'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
  /kapacitor/v1/alerts/topics/{topic}/handlers/{handler}:
    parameters:
    - {$ref: '#/components/parameters/topic'}
    - {$ref: '#/components/parameters/handler'}
    get:
      operationId: showHandler
      tags: [alerts]
      summary: Show a handler.
      responses:
        '200':
          description: The handler.
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Handler'}
        '404': {$ref: '#/components/responses/NotFound'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
    put:
      operationId: replaceHandler
      tags: [alerts]
      summary: Replace a handler.
      parameters:
      - {$ref: '#/components/parameters/ifVersion'}
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/HandlerDefinition'}
      responses:
        '200':
          description: The handler.
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Handler'}
        '400': {$ref: '#/components/responses/BadRequest'}
        '404': {$ref: '#/components/responses/NotFound'}
        '500': {$ref: '#/components/responses/Failed'}
        '409': {$ref: '#/components/responses/Conflict'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
    patch:
      operationId: patchHandler
      tags: [alerts]
      summary: Change a handler by a JSON Patch (RFC 6902).
      parameters:
      - {$ref: '#/components/parameters/ifVersion'}
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/JsonPatch'}
      responses:
        '200':
          description: The handler.
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Handler'}
        '400': {$ref: '#/components/responses/BadRequest'}
        '404': {$ref: '#/components/responses/NotFound'}
        '500': {$ref: '#/components/responses/Failed'}
        '409': {$ref: '#/components/responses/Conflict'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
    delete:
      operationId: deleteHandler
      tags: [alerts]
      summary: Delete a handler.
      parameters:
      - {$ref: '#/components/parameters/ifVersion'}
      responses:
        '204': {description: The handler is deleted.}
        '500': {$ref: '#/components/responses/Failed'}
        '409': {$ref: '#/components/responses/Conflict'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
  /kapacitor/v1/alerts/events:
    get:
      operationId: listAlerts
      tags: [alerts]
      summary: List the alerts of all topics.
      description: Untaken alerts first, then by level and time, the newest first. An alert of several topics is listed once.
      parameters:
      - {name: filter, in: query, schema: {type: string}, description: 'Words that must all fit: tag=pattern, tag!=pattern,
          tag=~regex, tag!~regex, the same with task, topic, level and event, or text.'}
      - {name: state, in: query, schema: {type: string, default: 'unacknowledged,acknowledged'}, description: 'A list of unacknowledged (free), acknowledged (taken), silenced
          and ended (OK again within the last hour).'}
      - {name: level, in: query, schema: {type: string}, description: 'A list of levels.'}
      - {name: task, in: query, schema: {type: string}, description: A pattern.}
      - {name: topic, in: query, schema: {type: string}, description: A pattern.}
      - {name: fold, in: query, schema: {type: string}, description: 'true: related alerts are one row. incident:
          each incident is one row. The key of such a row or the ID of an incident: only what is in it.'}
      - {name: name, in: query, schema: {type: string}, description: 'Only the alerts with this ID, or else TOPIC/ID or name.'}
      - {name: incident, in: query, schema: {type: string}, description: 'Only the alerts of this incident, with any fold.'}
      - {name: offset, in: query, schema: {type: integer, default: 0}}
      - {name: limit, in: query, schema: {type: integer, default: 50, maximum: 25000}}
      responses:
        '200':
          description: The alerts.
          content:
            application/json:
              schema:
                type: object
                required: [link, time, counts, total, events]
                properties:
                  link: {$ref: '#/components/schemas/Link'}
                  time: {type: string, format: date-time}
                  counts:
                    type: object
                    description: Number of alerts by state and level, without the filters for these two.
                    required: [free, taken, silenced, ended]
                    properties:
                      free: {$ref: '#/components/schemas/ByLevel'}
                      taken: {$ref: '#/components/schemas/ByLevel'}
                      silenced: {$ref: '#/components/schemas/ByLevel'}
                      ended: {$ref: '#/components/schemas/ByLevel'}
                  total: {type: integer, description: Rows before offset and limit.}
                  warning: {type: string, description: Why the filter can match no alert.}
                  removed: {type: boolean, description: 'Present if this server was removed from its cluster, so that its alerts are out of date.'}
                  open:
                    type: object
                    description: 'Where the key of a folded row is given: how many alerts of its task were open in its place.'
                    required: [from, counts]
                    properties:
                      from: {type: string, format: date-time}
                      counts:
                        type: array
                        items: {type: integer}
                        description: Number of alerts at equidistant times until now.
                  events:
                    type: array
                    items: {$ref: '#/components/schemas/Alert'}
        '400': {$ref: '#/components/responses/BadRequest'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
  /kapacitor/v1/alerts/events/{topic}/{event}:
    parameters:
    - {$ref: '#/components/parameters/topic'}
    - {$ref: '#/components/parameters/event'}
    get:
      operationId: showAlert
      tags: [alerts]
      summary: Show an alert with its details, also one that is OK.
      responses:
        '200':
          description: The alert.
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Alert'}
        '404': {$ref: '#/components/responses/NotFound'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
  /kapacitor/v1/alerts/route/{topic}:
    parameters:
    - {$ref: '#/components/parameters/topic'}
    get:
      operationId: showRoute
      tags: [alerts]
      summary: Show who would be notified now of a new alert.
      parameters:
      - name: label
        in: query
        description: TAG=VALUE, field.NAME=VALUE, or a value of level (CRITICAL by default), task, event or measurement.
        schema: {type: array, items: {type: string}}
      - name: by-hand
        in: query
        description: Preview a page by hand instead. The path then has a name as for raiseAlert.
        schema: {type: boolean}
      responses:
        '200':
          description: The handlers of the topic, and of those that the alert is published to.
          content:
            application/json:
              schema:
                type: object
                required: [level, receivers, reaches-somebody]
                properties:
                  level: {type: string}
                  reaches-somebody: {type: boolean}
                  receivers: {type: array, items: {$ref: '#/components/schemas/RouteReceiver'}}
        '400': {$ref: '#/components/responses/BadRequest'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
  /kapacitor/v1/alerts/why/{topic}/{event}:
    parameters:
    - {$ref: '#/components/parameters/topic'}
    - {$ref: '#/components/parameters/event'}
    get:
      operationId: explainNotifications
      tags: [alerts]
      summary: For each handler of an alert when it was sent the present state, or why it was not.
      parameters:
        - {name: at, in: query, schema: {type: string, format: date-time}, description: The state at this time instead of the present one.}
        - {name: limit, in: query, schema: {type: integer}, description: 'With `at`, between members: the number of notifications.'}
      responses:
        '200':
          description: The level of the alert and its handlers.
          content:
            application/json:
              schema:
                type: object
                required: [receivers]
                properties:
                  id: {type: string}
                  level: {type: string, enum: [OK, INFO, WARNING, CRITICAL]}
                  level-since: {type: string, format: date-time}
                  no-data-since: {type: string, format: date-time, description: When the data of the open alert stopped. Absent while they arrive.}
                  expired: {type: boolean, description: The alert has ended only because its sender has stopped repeating it.}
                  held-by: {type: string, description: Its silences and acknowledgements.}
                  end-held-by: {type: string, description: Why a Prometheus rule keeps the alert open without seeing its series.}
                  message: {type: string, description: 'Its message, which says so if the server has ended it or another group has taken it over.'}
                  receivers:
                    type: array
                    items:
                      type: object
                      required: [topic, handler, kind, result]
                      properties:
                        topic: {type: string}
                        handler: {type: string}
                        handler-name: {type: string, description: 'For people: the handler, or a contact as in "call to ann".'}
                        kind: {type: string}
                        result: {type: string, enum: [sent, retrying, refused, not reached, not sent]}
                        time: {type: string, format: date-time, description: When it was sent or tried last.}
                        reason: {type: string, description: 'Why it was not sent, or where `publish` or `aggregate` has sent it. After a recovery, why it never got the alert.'}
                        named-reason: {type: string, description: 'For people: the reason with the name of the inhibiting alert in place of its ID.'}
        '404': {$ref: '#/components/responses/NotFound'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
  /kapacitor/v1/alerts/kinds:
    get:
      operationId: listHandlerKinds
      tags: [alerts]
      summary: List the kinds of handlers with their options, and those of their sections of the configuration.
      responses:
        '200':
          description: The kinds.
          content:
            application/json:
              schema:
                type: object
                required: [kinds]
                properties:
                  kinds:
                    type: array
                    items: {$ref: '#/components/schemas/HandlerKind'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
  /kapacitor/v1/alerts/receivers:
    get:
      operationId: listReceivers
      tags: [alerts]
      summary: List all handlers and contacts with their conditions and destinations.
      responses:
        '200':
          description: 'Users who may not see options do not get section, element and to.'
          content:
            application/json:
              schema:
                type: object
                required: [receivers]
                properties:
                  receivers:
                    type: array
                    items:
                      type: object
                      required: [topic, handler, kind, match]
                      properties:
                        topic: {type: string, description: Empty for a contact.}
                        handler: {type: string}
                        kind: {type: string}
                        match: {type: string}
                        hours: {type: array, items: {type: string}}
                        zone: {type: string}
                        repeat: {type: integer, description: Nanoseconds.}
                        deliver: {type: string}
                        acknowledgements: {type: boolean}
                        threads: {type: boolean}
                        always-end: {type: boolean}
                        fallback: {type: boolean}
                        ignore-silences: {type: boolean}
                        group: {$ref: '#/components/schemas/HandlerGroup'}
                        section: {type: string, description: The section of the configuration that it uses.}
                        element: {type: string, description: 'The element of that section, if it names one.'}
                        to: {type: array, items: {type: string}, description: 'Channels, recipients, hosts, topics or a schedule; no secrets.'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
  /kapacitor/v1/alerts/sources:
    get:
      operationId: listTopicSources
      tags: [alerts]
      summary: List the tasks, heartbeats and publish handlers that send alerts to each topic.
      responses:
        '200':
          description: The sources by topic. Programs that post alerts are not listed.
          content:
            application/json:
              schema:
                type: object
                required: [topics]
                properties:
                  topics:
                    type: object
                    additionalProperties:
                      type: object
                      required: [tasks, heartbeats, handlers]
                      properties:
                        tasks: {type: array, items: {type: string}}
                        heartbeats: {type: array, items: {type: string}}
                        handlers: {type: array, items: {type: string}}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
  /kapacitor/v1/alerts/test/{topic}/{handler}:
    parameters:
    - {$ref: '#/components/parameters/topic'}
    - {$ref: '#/components/parameters/handler'}
    post:
      operationId: testHandler
      tags: [alerts]
      summary: Send a test message by a handler as it is defined.
      responses:
        '200':
          description: Whether the endpoint accepted it.
          content:
            application/json:
              schema:
                type: object
                properties:
                  success: {type: boolean}
                  message: {type: string, description: Why it did not.}
        '400': {$ref: '#/components/responses/BadRequest'}
        '404': {$ref: '#/components/responses/NotFound'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
  /kapacitor/v1/alerts/links:
    delete:
      operationId: endLinks
      tags: [alerts]
      summary: End all links in notifications by which alerts are answered without a login.
      responses:
        '204': {description: Notifications that are sent from now on have new links.}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
  /a/{token}:
    parameters:
    - {name: token, in: path, required: true, schema: {type: string, minLength: 48, maxLength: 64}, description: From a notification.}
    get:
      operationId: showAnswers
      tags: [alerts]
      summary: The page on which an alert is answered without a login.
      description: Changes nothing.
      security: [{}]
      parameters:
        - {$ref: '#/components/parameters/answer'}
      responses:
        '200': {description: The page., content: {text/html: {schema: {type: string}}}}
        '404': {description: The link was altered or has ended., content: {text/html: {schema: {type: string}}}}
    head:
      operationId: headAnswers
      tags: [alerts]
      summary: The headers of that page.
      security: [{}]
      parameters:
        - {$ref: '#/components/parameters/answer'}
      responses:
        '200': {description: The link is valid.}
        '404': {description: The link was altered or has ended.}
    post:
      operationId: answerAlert
      tags: [alerts]
      summary: Acknowledge or silence the alert of a notification.
      description: The parameters may also be in a form. Clients that do not ask for HTML get a line of text.
      security: [{}]
      parameters:
        - {$ref: '#/components/parameters/answer'}
        - {name: by, in: query, schema: {type: string}, description: The user's name; by default that of the handler that sent the link.}
        - {name: alert, in: query, schema: {type: string}, description: 'With do=end: the alert, as the form of the page names it.'}
        - {name: seen, in: query, schema: {type: string}, description: The state of the alert that the page's form was for; by default that of the notification.}
      responses:
        '200': {description: The alert is in the state that was asked for., content: {text/html: {schema: {type: string}}, text/plain: {schema: {type: string}}}}
        '404': {description: The link was altered or has ended., content: {text/html: {schema: {type: string}}}}
        '409': {description: The alert was answered since. Nothing was changed., content: {text/html: {schema: {type: string}}, text/plain: {schema: {type: string}}}}
  /a/twilio/{token}:
    parameters:
    - {name: token, in: path, required: true, schema: {type: string, maxLength: 64}, description: 'From the request to Twilio. It is `test` for the test of a contact.'}
    post:
      operationId: receiveTwilioCallback
      tags: [alerts]
      summary: Twilio reports a key that was pressed in a call, or what became of a call or an SMS.
      description: The body is Twilio's form, and the header X-Twilio-Signature must be valid.
      security: [{}]
      parameters:
        - {name: 'on', in: query, schema: {type: string, enum: [key, status]}, description: What is reported.}
        - {name: level, in: query, schema: {type: string}, description: The highest level that the person was told of.}
        - {name: event, in: query, schema: {type: string}, description: Identifies a test.}
        - {name: contact, in: query, schema: {type: string}, description: The contact that is tested.}
      responses:
        '200': {description: What the call says next., content: {text/xml: {schema: {type: string}}}}
        '204': {description: The status was received.}
        '403': {$ref: '#/components/responses/Forbidden'}
        '404': {$ref: '#/components/responses/NotFound'}
  /kapacitor/v1/alerts/take:
    post:
      operationId: takeAlerts
      tags: [alerts]
      summary: Acknowledge alerts.
      description: 'Acknowledges the alerts: repeated notifications stop until an alert gets worse. The acknowledgement ends when the alert is OK, and the
        recovery is sent. The same request again, also to another member, has no further effect.'
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              properties:
                alerts:
                  type: array
                  items: {$ref: '#/components/schemas/AlertName'}
                incident: {type: string, description: 'The ID of an incident. With alerts: only those of it.'}
                fold: {type: string, description: 'The key of a folded row. With alerts: only those of it.'}
                filter: {type: string, description: 'With incident or fold: the filter of the list that shows the row, as GET /alerts/events has it.'}
                state: {type: string, description: 'With incident or fold: the states that the row shows.'}
                level: {type: string, description: 'With incident or fold: the levels that the list shows.'}
                taken-by: {type: string, description: 'Only what this person has acknowledged.'}
                last-opened: {type: string, format: date-time, description: 'With incident or fold: leaves out the alerts that opened later.'}
                by: {type: string, description: The user who takes the alerts; by default the user of the request.}
                to: {type: string, description: 'The person to whom the alerts are handed over, who is notified of those with a schedule. They stay unacknowledged. 404 if there is no such person.'}
                for: {type: string, example: 4h, description: 'The acknowledgement expires after this time. Default: never.'}
                note: {type: string}
                if-free: {type: boolean, description: 'Fails with 409, which names the user, if another user has taken one of them.'}
      responses:
        '200':
          description: The silences that store the acknowledgements.
          content:
            application/json:
              schema:
                type: object
                required: [silences, alerts]
                properties:
                  silences:
                    type: array
                    items: {$ref: '#/components/schemas/Silence'}
                  alerts: {type: integer, description: Number of alerts.}
                  replaces: {type: boolean, description: An acknowledgement or a handover was replaced.}
        '404': {$ref: '#/components/responses/NotFound'}
        '409': {$ref: '#/components/responses/Conflict'}
        '400': {$ref: '#/components/responses/BadRequest'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
        '503': {description: 'The alerts have changed while the request was waiting, or the server was removed from its cluster.'}
  /kapacitor/v1/alerts/release:
    post:
      operationId: releaseAlerts
      tags: [alerts]
      summary: End the acknowledgement of alerts.
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              properties:
                alerts:
                  type: array
                  items: {$ref: '#/components/schemas/AlertName'}
                incident: {type: string, description: 'The ID of an incident. With alerts: only those of it.'}
                fold: {type: string, description: 'The key of a folded row. With alerts: only those of it.'}
                filter: {type: string, description: 'With incident or fold: the filter of the list that shows the row, as GET /alerts/events has it.'}
                state: {type: string, description: 'With incident or fold: the states that the row shows.'}
                level: {type: string, description: 'With incident or fold: the levels that the list shows.'}
                taken-by: {type: string, description: 'Only what this person has acknowledged.'}
      responses:
        '204': {description: The alerts are released.}
        '400': {$ref: '#/components/responses/BadRequest'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
        '503': {description: 'The alerts have changed while the request was waiting, or the server was removed from its cluster.'}
  /kapacitor/v1/alerts/end:
    post:
      operationId: endAlerts
      tags: [alerts]
      summary: End open alerts.
      description: 'Handlers receive a recovery that names the user. If the problem lasts, its next point opens the alert again. The group of a deadman is retired, in all tasks if its host is silent.'
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/EndCommand'}
      responses:
        '200':
          description: The leader has executed the request.
          content:
            application/json:
              schema: {$ref: '#/components/schemas/AlertCount'}
        '202':
          description: The leader has not executed the request within 5 s. The member keeps it in memory until one does.
          content:
            application/json:
              schema: {$ref: '#/components/schemas/AlertCount'}
        '404': {$ref: '#/components/responses/NotFound'}
        '400': {$ref: '#/components/responses/BadRequest'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
        '503': {description: 'The alerts have changed while the request was waiting, or the server was removed from its cluster.'}
  /kapacitor/v1/alerts/retire:
    get:
      operationId: listRetirements
      tags: [alerts]
      summary: List the retirements, which are kept for at least a week.
      parameters:
      - {name: from, in: query, schema: {type: string, format: date-time}, description: Only those that start at this time or later.}
      responses:
        '200':
          description: The retirements.
          content:
            application/json:
              schema:
                type: object
                required: [retirements]
                properties:
                  retirements:
                    type: array
                    items:
                      type: object
                      required: [tags, task, by, start, until]
                      properties:
                        tags: {type: object, additionalProperties: {type: string}}
                        task: {type: string, description: The only task that is affected. It is empty for all tasks.}
                        by: {type: string}
                        start: {type: string, format: date-time}
                        until: {type: string, format: date-time, description: Points up to this time do not bring a group back.}
                        covers-host: {type: boolean, description: A group of the host may lack the other tags.}
                        covers-old-rows: {type: boolean, description: Old rows of a query do not bring a group back.}
        '400': {$ref: '#/components/responses/BadRequest'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
    post:
      operationId: retireHosts
      tags: [alerts]
      summary: Remove hosts or devices from all rules until they write again.
      description: 'Their alerts end within 2 s, and no deadman reports them.'
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              properties:
                hosts: {type: array, maxItems: 100, items: {type: string}, description: 'Values of the tag host, or else of instance, node or pod.'}
                tags:
                  type: array
                  maxItems: 100
                  items: {type: object, additionalProperties: {type: string}}
                  description: Each object retires the groups that have all its tags. Together with hosts there are 1 to 100 elements.
                dry-run: {type: boolean, description: Only reports what would be retired.}
                for: {type: string, description: 'Points within this time do not bring a host back. From 0s to 24h, by default 10m.'}
                by: {type: string, description: 'Who retires them, if the server has no users.'}
      responses:
        '200':
          description: The retirements are stored.
          content:
            application/json:
              schema:
                type: object
                required: [unknown, retired]
                properties:
                  unknown: {type: array, items: {type: string}, description: The hosts of which no task on this member has a group. They are retired too.}
                  retired:
                    type: array
                    description: What each element of hosts and then of tags affects. Groups and tasks are those of this member.
                    items:
                      type: object
                      required: [name, groups, tasks, alerts]
                      properties:
                        name: {type: string, description: 'The tags, such as host=web7.'}
                        groups: {type: integer}
                        tasks: {type: array, items: {type: string}}
                        alerts: {type: integer, description: The number of open alerts.}
                        matched: {type: boolean, description: 'A name or value with the wildcards * and ? has matched this. Each match has an element.'}
        '400': {$ref: '#/components/responses/BadRequest'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
  /kapacitor/v1/alerts/escalate:
    post:
      operationId: escalateAlerts
      tags: [alerts]
      summary: Take the next step of the escalation of alerts at once.
      description: 'Alerts without a further step, and those whose escalation is paused by anything but an acknowledgement, are left out. 404 if none remains.'
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/AlertCommand'}
      responses:
        '200':
          description: The leader has executed the request.
          content:
            application/json:
              schema: {$ref: '#/components/schemas/AlertCount'}
        '202':
          description: The leader has not executed the request within 5 s. The member keeps it in memory until one does.
          content:
            application/json:
              schema: {$ref: '#/components/schemas/AlertCount'}
        '404': {$ref: '#/components/responses/NotFound'}
        '400': {$ref: '#/components/responses/BadRequest'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
        '503': {description: 'The alerts have changed while the request was waiting, or the server was removed from its cluster.'}
  /kapacitor/v1/alerts/incidents:
    get:
      operationId: listIncidents
      tags: [alerts]
      summary: List incidents, the newest first.
      description: Alerts that belong together are one incident. Each member has the same incidents.
      parameters:
      - {name: last, in: query, schema: {type: string}, description: 'Also those that ended in this time, at most 7d. Default: only open ones.'}
      - {name: offset, in: query, schema: {type: integer, default: 0}}
      - {name: limit, in: query, schema: {type: integer, default: 100, maximum: 1000}}
      responses:
        '200':
          description: The incidents.
          content:
            application/json:
              schema:
                type: object
                required: [time, incidents, total]
                properties:
                  time: {type: string, format: date-time}
                  incidents:
                    type: array
                    items: {$ref: '#/components/schemas/Incident'}
                  total: {type: integer}
        '400': {$ref: '#/components/responses/BadRequest'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
  /kapacitor/v1/alerts/incidents/{incident}:
    parameters:
    - {name: incident, in: path, required: true, schema: {type: string}}
    get:
      operationId: showIncident
      tags: [alerts]
      summary: Show an incident with its timeline and its notifications.
      description: An incident that became part of another one is found by its former ID, too.
      parameters:
      - {name: limit, in: query, schema: {type: integer}, description: Between members.}
      responses:
        '200':
          description: The incident.
          content:
            application/json:
              schema:
                allOf:
                - {$ref: '#/components/schemas/Incident'}
                - type: object
                  required: [timeline, sent, curve]
                  properties:
                    reason: {type: string, description: Why its alerts belong together.}
                    escalation: {$ref: '#/components/schemas/Escalations'}
                    timeline:
                      type: array
                      items:
                        type: object
                        required: [time, what]
                        properties:
                          time: {type: string, format: date-time}
                          what: {type: string, enum: [began, ended, taken]}
                          level: {type: string, enum: [OK, INFO, WARNING, CRITICAL]}
                          count: {type: integer, description: Number of alerts that began or ended within a minute.}
                          alerts: {type: array, items: {type: string}, description: The IDs of the first ones.}
                          by: {type: string}
                          note: {type: string}
                    curve:
                      type: object
                      description: Number of open alerts at times that are as far apart.
                      required: [from, to, counts]
                      properties:
                        from: {type: string, format: date-time}
                        to: {type: string, format: date-time}
                        counts: {type: array, items: {type: integer}}
                    sent:
                      type: array
                      description: Notifications by handler. A message about several alerts counts once.
                      items:
                        type: object
                        required: [topic, handler, kind, first, last, messages, alerts, failed]
                        properties:
                          incident: {type: string}
                          topic: {type: string}
                          handler: {type: string}
                          handler-name: {type: string, description: 'For people: the handler, or a contact as in "call to ann".'}
                          kind: {type: string}
                          to: {type: string, enum: [people, on-call, programs]}
                          first: {type: string, format: date-time}
                          last: {type: string, format: date-time}
                          messages: {type: integer}
                          pages: {type: integer, description: The messages that count as pages.}
                          alerts: {type: integer}
                          failed: {type: integer}
                    missing: {$ref: '#/components/schemas/Missing'}
        '404': {$ref: '#/components/responses/NotFound'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
  /kapacitor/v1/alerts/report:
    get:
      operationId: reportAlerts
      tags: [alerts]
      summary: Report the incidents and pages of a range of up to 1,000 days.
      parameters:
      - {name: last, in: query, schema: {type: string, default: 12h}, description: The length of the range.}
      - {name: from, in: query, schema: {type: string, format: date-time}, description: 'The beginning of the range, instead of `last`.'}
      - {name: to, in: query, schema: {type: string, format: date-time}, description: 'Its end. Default: now.'}
      - {name: filter, in: query, schema: {type: string}, description: 'As for the list of alerts. An incident is listed if one of its alerts matches, and only notifications of matching alerts count.'}
      - {name: zone, in: query, schema: {type: string, default: UTC, maxLength: 64}, description: The time zone of days and nights.}
      - {name: limit, in: query, schema: {type: integer}, description: Between members.}
      responses:
        '200':
          description: The report.
          content:
            application/json:
              schema:
                type: object
                required: [from, to, time, open, ended, days, receivers, silences-ending]
                properties:
                  time: {type: string, format: date-time, description: The present time.}
                  known-since: {type: string, format: date-time, description: When the history begins.}
                  is-incomplete: {type: boolean, description: 'The range has more than 17,500 alerts or 100,000 notifications, and the oldest may be missing.'}
                  days:
                    type: array
                    description: The pages of each day. These are messages about open alerts to contacts, phones and paging services.
                    items:
                      type: object
                      required: [day, pages, at-night]
                      properties:
                        day: {type: string, format: date}
                        pages: {type: integer}
                        at-night: {type: integer, description: 'The pages from 22:00 to 07:00.'}
                  receivers:
                    type: array
                    description: The same pages by receiver, the most first.
                    items:
                      type: object
                      required: [name, is-person, pages, at-night]
                      properties:
                        name: {type: string, description: 'A person, or TOPIC/HANDLER.'}
                        is-person: {type: boolean}
                        pages: {type: integer}
                        at-night: {type: integer}
                  from: {type: string, format: date-time}
                  to: {type: string, format: date-time}
                  open:
                    type: array
                    items: {$ref: '#/components/schemas/Incident'}
                  ended:
                    type: array
                    items: {$ref: '#/components/schemas/Incident'}
                  messages: {type: integer, description: Messages to people.}
                  pages: {type: integer, description: 'Messages about open alerts to contacts, phones and paging services.'}
                  failed: {type: integer, description: Notifications that were given up.}
                  silences-ending: {type: integer, description: Silences that end within the same time from now on.}
                  missing: {$ref: '#/components/schemas/Missing'}
        '400': {$ref: '#/components/responses/BadRequest'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
  /kapacitor/v1/alerts/report/figures:
    get:
      operationId: reportFigures
      tags: [alerts]
      summary: Add up the alerts, pages and shifts of a range by team, rule, person and week.
      parameters:
      - {name: last, in: query, schema: {type: string, default: 12h}, description: 'The length of the range, up to 1,000 days.'}
      - {name: from, in: query, schema: {type: string, format: date-time}, description: 'The beginning of the range, instead of `last`.'}
      - {name: to, in: query, schema: {type: string, format: date-time}, description: 'Its end. Default: now.'}
      - {name: filter, in: query, schema: {type: string}, description: As for the list of alerts. It does not change the hours on call.}
      - {name: zone, in: query, schema: {type: string, default: UTC, maxLength: 64}, description: The time zone of weeks and nights.}
      - {name: csv, in: query, schema: {type: string, enum: [team, rule, person, week]}, description: Returns this table as CSV.}
      responses:
        '200':
          description: The figures. Weeks are in their order, and the other tables have the most pages first.
          content:
            application/json:
              schema:
                type: object
                required: [from, to, time, total, teams, rules, people, weeks]
                properties:
                  from: {type: string, format: date-time}
                  to: {type: string, format: date-time}
                  time: {type: string, format: date-time, description: The present time.}
                  known-since: {type: string, format: date-time, description: When the history begins.}
                  is-incomplete: {type: boolean, description: 'The range has more than 500,000 alerts, or a calendar cannot be read for it.'}
                  total: {$ref: '#/components/schemas/ReportFigures'}
                  teams: {type: array, items: {$ref: '#/components/schemas/ReportFigures'}}
                  rules: {type: array, items: {$ref: '#/components/schemas/ReportFigures'}}
                  people: {type: array, items: {$ref: '#/components/schemas/ReportFigures'}}
                  weeks: {type: array, items: {$ref: '#/components/schemas/ReportFigures'}}
            text/csv:
              schema: {type: string}
        '400': {$ref: '#/components/responses/BadRequest'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
  /kapacitor/v1/alerts/raise:
    post:
      operationId: raiseAlert
      tags: [alerts]
      summary: Page a topic or a schedule by hand. `respond_api` is enough.
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/RaiseCommand'}
      responses:
        '200':
          description: The alert is open until somebody ends it.
          content:
            application/json:
              schema: {$ref: '#/components/schemas/RaisedAlert'}
        '202':
          description: The leader has not confirmed the alert within 5 s. The member keeps it in memory until one does.
          content:
            application/json:
              schema: {$ref: '#/components/schemas/RaisedAlert'}
        '400': {$ref: '#/components/responses/BadRequest'}
        '404': {$ref: '#/components/responses/NotFound'}
        '429': {description: '100,000 alerts are open.'}
        '503': {description: 'The member accepts no alerts.'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}

  /kapacitor/v1/alerts/end-raised:
    post:
      operationId: endRaisedAlerts
      tags: [alerts]
      summary: End alerts that were raised by hand or through Opsgenie's API. `respond_api` is enough.
      description: Other alerts in the request stay open, and are not counted.
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/EndRaisedCommand'}
      responses:
        '200':
          description: The leader has executed the request.
          content:
            application/json:
              schema: {$ref: '#/components/schemas/AlertCount'}
        '202':
          description: The leader has not executed the request within 5 s. The member keeps it in memory until one does.
          content:
            application/json:
              schema: {$ref: '#/components/schemas/AlertCount'}
        '400': {$ref: '#/components/responses/BadRequest'}
        '404': {$ref: '#/components/responses/NotFound'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
        '503': {description: 'The alerts have changed while the request was waiting, or the server was removed from its cluster.'}

  /kapacitor/v1/alerts/heartbeats:
    get:
      operationId: listHeartbeats
      tags: [alerts]
      summary: List the heartbeats.
      responses:
        '200':
          description: In the order of their names.
          content:
            application/json:
              schema:
                type: object
                required: [heartbeats]
                properties:
                  heartbeats: {type: array, items: {$ref: '#/components/schemas/Heartbeat'}}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}

  /kapacitor/v1/alerts/heartbeats/{heartbeat}:
    parameters:
    - {name: heartbeat, in: path, required: true, schema: {type: string}, description: Its name.}
    get:
      operationId: getHeartbeat
      tags: [alerts]
      summary: Show a heartbeat.
      responses:
        '200':
          description: The heartbeat with its state.
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Heartbeat'}
        '404': {$ref: '#/components/responses/NotFound'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
    put:
      operationId: putHeartbeat
      tags: [alerts]
      summary: Declare or change a heartbeat. A change keeps the time of its last ping.
      parameters:
      - {$ref: '#/components/parameters/ifVersion'}
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/HeartbeatDefinition'}
      responses:
        '200':
          description: The heartbeat with its state.
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Heartbeat'}
        '400': {$ref: '#/components/responses/BadRequest'}
        '503': {description: 'The member accepts no alerts.'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
    delete:
      operationId: deleteHeartbeat
      tags: [alerts]
      summary: Delete a heartbeat, and end its alert.
      parameters:
      - {$ref: '#/components/parameters/ifVersion'}
      responses:
        '204': {description: It does not exist any more.}
        '404': {$ref: '#/components/responses/NotFound'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}

  /kapacitor/v1/alerts/ping/{heartbeat}:
    parameters:
    - {name: heartbeat, in: path, required: true, schema: {type: string}, description: Its name.}
    - {name: state, in: query, schema: {type: string}, description: 'A word for a success or a start (docs/reference/senders.md). Any other value reports a failure.'}
    - {name: status, in: query, schema: {type: string}, description: 'The same as state.'}
    head:
      operationId: headPing
      tags: [alerts]
      summary: Ping a heartbeat.
      responses:
        '204': {description: The leader has recorded the ping.}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
    get:
      operationId: pingHeartbeat
      tags: [alerts]
      summary: Ping a heartbeat. `post_alerts` is enough.
      responses:
        '204': {description: The leader has recorded the ping.}
        '404': {$ref: '#/components/responses/NotFound'}
        '503': {description: 'The member accepts no alerts, or the leader has not confirmed the request within 5 s.'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
    post:
      operationId: postPing
      tags: [alerts]
      summary: Ping a heartbeat. A form may have state or status, and other bodies are ignored.
      responses:
        '204': {description: The leader has recorded the ping.}
        '404': {$ref: '#/components/responses/NotFound'}
        '503': {description: 'The member accepts no alerts, or the leader has not confirmed the request within 5 s.'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}

  /kapacitor/v1/alerts/inhibitions:
    get:
      operationId: listInhibitions
      tags: [alerts]
      summary: List the inhibitions by labels.
      responses:
        '200':
          description: In the order of their IDs.
          content:
            application/json:
              schema:
                type: object
                required: [inhibitions]
                properties:
                  inhibitions: {type: array, items: {$ref: '#/components/schemas/Inhibition'}}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
  /kapacitor/v1/alerts/inhibitions/{inhibition}:
    parameters:
    - {name: inhibition, in: path, required: true, schema: {type: string}, description: Its ID.}
    get:
      operationId: getInhibition
      tags: [alerts]
      summary: Show an inhibition.
      responses:
        '200':
          description: The inhibition, with one matcher in each text.
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Inhibition'}
        '404': {$ref: '#/components/responses/NotFound'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
    put:
      operationId: putInhibition
      tags: [alerts]
      summary: Define or replace an inhibition. It also applies to open alerts.
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/Inhibition'}
      responses:
        '200':
          description: The inhibition, with one matcher in each text.
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Inhibition'}
        '400': {$ref: '#/components/responses/BadRequest'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
    delete:
      operationId: deleteInhibition
      tags: [alerts]
      summary: Delete an inhibition. The open alerts that it has held back are sent.
      responses:
        '204': {description: It does not exist any more.}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
  /kapacitor/v1/alerts/silences:
    get:
      operationId: listSilences
      tags: [alerts]
      summary: List silences, also those that ended within a day.
      parameters:
      - {name: hits, in: query, schema: {type: string, enum: ['true', 'false']}, description: 'true: includes the number of open
          alerts that each is about, and whether it holds now.'}
      - {name: limit, in: query, schema: {type: integer, maximum: 1000}, description: 'A page of those that are not over, the one
          that ends first before the others, without the alerts that somebody is on; with hits.'}
      - {name: offset, in: query, schema: {type: integer, default: 0}, description: With limit.}
      - {name: filter, in: query, schema: {type: string}, description: 'With limit: text in the conditions, the comment or the author.'}
      responses:
        '200':
          description: The silences.
          content:
            application/json:
              schema:
                type: object
                required: [silences]
                properties:
                  link: {$ref: '#/components/schemas/Link'}
                  total: {type: integer, description: 'With limit: number of matching silences.'}
                  hits: {type: integer, description: 'With limit: the open alerts that any active silence matches, whatever the filter.'}
                  acknowledged-hits: {type: integer, description: 'With limit: those of the hits that are acknowledged.'}
                  silences:
                    type: array
                    items: {$ref: '#/components/schemas/Silence'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
    post:
      operationId: createSilence
      tags: [alerts]
      summary: Create or replace a silence.
      description: 'Unknown members are refused with their names. With an ID of your own the same request may be sent again when no answer came: it
        is one silence.'
      parameters:
      - {name: preview, in: query, schema: {type: string, enum: ['true', 'false']}, description: 'true: creates nothing; the
          answer says what it would hit.'}
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/SilenceDefinition'}
      responses:
        '200':
          description: The silence, or its preview.
          content:
            application/json:
              schema:
                oneOf:
                - {$ref: '#/components/schemas/Silence'}
                - {$ref: '#/components/schemas/SilencePreview'}
        '400': {$ref: '#/components/responses/BadRequest'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
  /kapacitor/v1/alerts/silences/{silence}:
    parameters:
    - {$ref: '#/components/parameters/silence'}
    delete:
      operationId: deleteSilence
      tags: [alerts]
      summary: End a silence.
      responses:
        '204': {description: The silence has ended.}
        '404': {$ref: '#/components/responses/NotFound'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
  /kapacitor/v1/oncall:
    get:
      operationId: showOnCall
      tags: [on call]
      summary: Show who is on call, and what is wrong with the schedules.
      responses:
        '200':
          description: People and schedules.
          content:
            application/json:
              schema:
                type: object
                required: [people, schedules]
                properties:
                  problems: {type: array, items: {type: string}, description: Handlers that name a schedule which does not exist.}
                  warnings: {type: array, items: {type: string}, description: Critical alerts that have run out of steps without an acknowledgement.}
                  absences:
                    type: array
                    description: Those that have not ended, including the overrides with `away`.
                    items:
                      type: object
                      required: [id, person, from, to, zone, by]
                      properties:
                        id: {type: string}
                        person: {type: string}
                        from: {type: string, format: date-time}
                        to: {type: string, format: date-time}
                        zone: {type: string, description: That of the person's first schedule.}
                        by: {type: string}
                  successions:
                    type: array
                    description: The removed people whose pages somebody else gets.
                    items: {type: object, required: [id, successor], properties: {id: {type: string}, successor: {type: string}}}
                  people:
                    type: array
                    items:
                      type: object
                      required: [id, contacts]
                      properties:
                        id: {type: string}
                        contacts: {type: array, items: {type: string}, description: 'Such as ann/ntfy.'}
                        problems: {type: array, items: {type: string}, description: What must be corrected in the definition.}
                  schedules:
                    type: array
                    items:
                      type: object
                      required: [id, zone, on-call, next, steps, overrides, problems]
                      properties:
                        id: {type: string}
                        zone: {type: string}
                        on-call: {type: array, items: {type: string}, description: 'In an open shift, those who stand in.'}
                        away: {type: array, items: {type: string}, description: Who would be on call now without an absence.}
                        next: {type: array, items: {type: string}}
                        until: {type: string, format: date-time, description: When those in "next" begin.}
                        steps:
                          type: array
                          items:
                            type: object
                            required: [notify, names, people, after-seconds]
                            properties:
                              notify: {type: string, enum: [on-call, next, everybody, people, schedule]}
                              names: {type: array, items: {type: string}, description: 'The people, or the other schedule.'}
                              people: {type: array, items: {type: string}, description: 'The people whom it names now, also if an earlier step notifies them.'}
                              after-seconds: {type: number}
                        overrides:
                          type: array
                          description: Those that have not ended.
                          items:
                            type: object
                            required: [id, person, from, to, by]
                            properties:
                              id: {type: string}
                              person: {type: string}
                              from: {type: string, format: date-time}
                              to: {type: string, format: date-time}
                              by: {type: string, description: The user who made it.}
                              away: {type: string, description: 'A person who is away meanwhile, in all schedules.'}
                        problems: {type: array, items: {type: string}, description: 'Of the next 30 days, such as a time without anybody.'}
                        gaps: {type: integer, description: How many of the last problems are times without anybody.}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
  /kapacitor/v1/oncall/test/{person}:
    parameters:
    - {name: person, in: path, required: true, schema: {type: string}}
    post:
      operationId: testPerson
      tags: [on call]
      summary: Send a test message to each contact of a person. With `respond_api`, users can test their own phones, mail, chats and push services.
      responses:
        '200':
          description: What became of each message.
          content:
            application/json:
              schema:
                type: object
                required: [contacts]
                properties:
                  contacts:
                    type: array
                    items:
                      type: object
                      required: [contact, success, message]
                      properties:
                        contact: {type: string}
                        success: {type: boolean}
                        message: {type: string, description: Why it failed.}
                        receipts: {type: string, description: 'The event ID under which GET /alerts/deliveries will list what Twilio reports.'}
                        asks-key: {type: boolean, description: The message is a call that asks the person to press 1.}
        '404': {$ref: '#/components/responses/NotFound'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
  /kapacitor/v1/oncall/preview:
    post:
      operationId: previewSchedule
      tags: [on call]
      summary: Show who is on call before and after a change of a schedule. Nothing is stored.
      parameters:
      - {name: shifts, in: query, schema: {type: string, enum: ['true', 'false']}, description: 'true: also the shifts of the next four weeks.'}
      requestBody:
        required: true
        content:
          application/json:
            schema: {type: object, description: 'The schedule, as it would be defined.'}
      responses:
        '200':
          description: '`before` is absent for a new schedule, and `after` if the schedule has a calendar at a new address.'
          content:
            application/json:
              schema:
                type: object
                properties:
                  before: {$ref: '#/components/schemas/WhoIsOnCall'}
                  after: {$ref: '#/components/schemas/WhoIsOnCall'}
                  shifts:
                    type: array
                    items:
                      type: object
                      required: [from, to, people]
                      properties:
                        from: {type: string, format: date-time}
                        to: {type: string, format: date-time}
                        people: {type: array, items: {type: string}}
        '400': {$ref: '#/components/responses/BadRequest'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
  /kapacitor/v1/oncall/shift-changes:
    post:
      operationId: changeShifts
      tags: [on call]
      summary: Cover a shift or swap two, and tell the people concerned. `respond_api` is enough.
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              required: [schedule, overrides]
              properties:
                schedule: {type: string}
                overrides:
                  type: array
                  description: All are stored, or none. Each lasts a year at most.
                  minItems: 1
                  maxItems: 2
                  items:
                    type: object
                    required: [person, to]
                    properties:
                      person: {type: string}
                      from: {type: string, description: 'Default: now.'}
                      to: {type: string}
                      away: {type: string, description: 'A person who is away meanwhile, in all schedules.'}
                by: {type: string, maxLength: 1024}
                tell: {type: boolean, description: Send a message to up to 8 people who take over or are replaced.}
      responses:
        '200':
          description: The change is stored.
          content:
            application/json:
              schema: {$ref: '#/components/schemas/ShiftChange'}
        '400': {$ref: '#/components/responses/BadRequest'}
        '404': {$ref: '#/components/responses/NotFound'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}

  /kapacitor/v1/me/contacts:
    get:
      operationId: listOwnContacts
      tags: [on call]
      summary: List the contacts of the person who has the user's name.
      responses:
        '200':
          description: 'The object is empty if there is no such person, for a token, and without `respond_api`.'
          content:
            application/json:
              schema:
                type: object
                properties:
                  person: {type: string}
                  version: {type: string}
                  file: {type: string, description: 'The file from which the person comes, or an empty text.'}
                  contacts:
                    type: array
                    items:
                      type: object
                      required: [kind, after]
                      properties:
                        kind: {type: string}
                        after: {type: string}
                        medium: {type: string, enum: [sms, call, mail], description: Absent if the user cannot change the contact.}
                        to: {type: string}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
    post:
      operationId: addOwnContact
      tags: [on call]
      summary: Add a phone number or a mail address to one's own contacts. `respond_api` is enough.
      parameters:
      - {$ref: '#/components/parameters/ifVersion'}
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/OwnContact'}
      responses:
        '204': {description: It is added.}
        '400': {$ref: '#/components/responses/BadRequest'}
        '409': {$ref: '#/components/responses/Conflict'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}

  /kapacitor/v1/me/contacts/{position}:
    parameters:
    - {name: position, in: path, required: true, schema: {type: integer, minimum: 1, maximum: 16}}
    put:
      operationId: changeOwnContact
      tags: [on call]
      summary: Change one's own phone number or mail address. The contact's other keys stay. `respond_api` is enough.
      parameters:
      - {$ref: '#/components/parameters/ifVersion'}
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/OwnContact'}
      responses:
        '204': {description: It is changed.}
        '400': {$ref: '#/components/responses/BadRequest'}
        '404': {$ref: '#/components/responses/NotFound'}
        '409': {$ref: '#/components/responses/Conflict'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
    delete:
      operationId: deleteOwnContact
      tags: [on call]
      summary: Delete one's own phone number or mail address, unless it is the last contact. `respond_api` is enough.
      parameters:
      - {$ref: '#/components/parameters/ifVersion'}
      responses:
        '204': {description: It is deleted.}
        '400': {$ref: '#/components/responses/BadRequest'}
        '404': {$ref: '#/components/responses/NotFound'}
        '409': {$ref: '#/components/responses/Conflict'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}

  /kapacitor/v1/oncall/overrides:
    post:
      operationId: defineOverride
      tags: [on call]
      summary: Take a shift, or give it to somebody. `respond_api` is enough.
      requestBody:
        required: true
        content:
          application/json:
            schema: {type: object, description: '`schedule`, `person`, `to`, `from` unless it begins now, and optionally `away`.'}
      responses:
        '200':
          description: Its ID.
          content:
            application/json:
              schema: {type: object, required: [id], properties: {id: {type: string}}}
        '400': {$ref: '#/components/responses/BadRequest'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
  /kapacitor/v1/oncall/overrides/{id}:
    parameters:
    - {name: id, in: path, required: true, schema: {type: string}}
    delete:
      operationId: deleteOverride
      tags: [on call]
      summary: Delete an override. An absence that it has covered stays. `respond_api` is enough.
      parameters:
      - {name: tell, in: query, schema: {type: boolean}, description: Send a message to the people concerned.}
      responses:
        '200':
          description: It is deleted, with `tell`.
          content:
            application/json:
              schema: {$ref: '#/components/schemas/ShiftChange'}
        '204': {description: It is deleted.}
        '400': {$ref: '#/components/responses/BadRequest'}
        '404': {$ref: '#/components/responses/NotFound'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
  /kapacitor/v1/oncall/absences:
    post:
      operationId: defineAbsence
      tags: [on call]
      summary: Mark a person as away in all schedules, for a year at most. `respond_api` is enough.
      requestBody:
        required: true
        content:
          application/json:
            schema: {type: object, description: '`person`, `to`, and `from` unless it begins now.'}
      responses:
        '200':
          description: Its ID.
          content:
            application/json:
              schema: {type: object, required: [id], properties: {id: {type: string}}}
        '400': {$ref: '#/components/responses/BadRequest'}
        '404': {$ref: '#/components/responses/NotFound'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
  /kapacitor/v1/oncall/absences/{id}:
    parameters:
    - {name: id, in: path, required: true, schema: {type: string}}
    delete:
      operationId: deleteAbsence
      tags: [on call]
      summary: Delete an absence. Its covers stay. `respond_api` is enough.
      responses:
        '204': {description: It is deleted.}
        '404': {$ref: '#/components/responses/NotFound'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
  /kapacitor/v1/oncall/absences/{id}/shifts:
    parameters:
    - {name: id, in: path, required: true, schema: {type: string}}
    get:
      operationId: listOpenShifts
      tags: [on call]
      summary: List the coming shifts that an absence leaves without anybody.
      responses:
        '200':
          description: The shifts of all schedules.
          content:
            application/json:
              schema:
                type: object
                required: [shifts]
                properties:
                  shifts:
                    type: array
                    items:
                      type: object
                      required: [schedule, zone, from, to]
                      properties:
                        schedule: {type: string}
                        zone: {type: string}
                        from: {type: string, format: date-time}
                        to: {type: string, format: date-time}
        '404': {$ref: '#/components/responses/NotFound'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
  /kapacitor/v1/oncall/covers:
    post:
      operationId: coverAbsence
      tags: [on call]
      summary: Put a person on call for the shifts that an absence leaves open, at most 100. `respond_api` is enough.
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              required: [absence, person]
              properties:
                absence: {type: string}
                person: {type: string}
                by: {type: string, maxLength: 1024}
                tell: {type: boolean, description: Send a message to both people.}
      responses:
        '200':
          description: The overrides are stored.
          content:
            application/json:
              schema: {$ref: '#/components/schemas/ShiftChange'}
        '400': {$ref: '#/components/responses/BadRequest'}
        '404': {$ref: '#/components/responses/NotFound'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
  /kapacitor/v1/oncall/removals/{person}:
    parameters:
    - {name: person, in: path, required: true, schema: {type: string}}
    get:
      operationId: showRemoval
      tags: [on call]
      summary: List what depends on a person.
      responses:
        '200':
          description: What a removal would change.
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Removal'}
        '404': {$ref: '#/components/responses/NotFound'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
    post:
      operationId: removePerson
      tags: [on call]
      summary: Remove a person with their logins, tokens and acknowledgements, and pass their duties to a successor.
      description: Only an admin can remove a person who has a login or tokens.
      requestBody:
        required: true
        content:
          application/json:
            schema: {type: object, properties: {successor: {type: string, description: The ID of another person.}}}
      responses:
        '200':
          description: What the removal has changed.
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Removal'}
        '400': {$ref: '#/components/responses/BadRequest'}
        '404': {$ref: '#/components/responses/NotFound'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
        '409': {$ref: '#/components/responses/Conflict'}
  /kapacitor/v1/oncall/{kind}:
    parameters:
    - {name: kind, in: path, required: true, schema: {type: string, enum: [people, schedules, overrides]}}
    post:
      operationId: defineOnCall
      tags: [on call]
      summary: Define a person or a schedule, or replace the one with the same ID.
      description: 'The `repeat` of a schedule is a duration or `never`. Default: `30m`.'
      parameters:
      - {$ref: '#/components/parameters/ifVersion'}
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              description: 'As in the files that docs/guides/oncall.md describes, with an `id`.'
      responses:
        '200':
          description: Its ID.
          content:
            application/json:
              schema:
                type: object
                required: [id]
                properties:
                  id: {type: string}
                  problems: {type: array, items: {type: string}, description: 'Of a schedule: those of the next 30 days, such as a time without anybody.'}
                  gaps: {type: integer, description: How many of the last problems are times without anybody.}
        '400': {$ref: '#/components/responses/BadRequest'}
        '409': {$ref: '#/components/responses/Conflict'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
  /kapacitor/v1/oncall/{kind}/{id}:
    parameters:
    - {name: kind, in: path, required: true, schema: {type: string, enum: [people, schedules, overrides, absences, successions]}}
    - {name: id, in: path, required: true, schema: {type: string}, description: 'For a schedule also ID.ics: the previous month, this one and the next three as a calendar.'}
    get:
      operationId: showOnCallDefinition
      tags: [on call]
      summary: Show a definition. Users who may only read do not get the options of contacts, and of a calendar only its host.
      responses:
        '200':
          description: The definition, or the calendar.
          content:
            application/json:
              schema: {type: object}
            text/calendar:
              schema: {type: string}
        '404': {$ref: '#/components/responses/NotFound'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
    delete:
      operationId: deleteOnCallDefinition
      tags: [on call]
      summary: Delete a definition.
      parameters:
      - {$ref: '#/components/parameters/ifVersion'}
      - {name: force, in: query, schema: {type: boolean}, description: 'Delete a person even if a schedule or an override still names them. The header X-Kapacitor-Warning then lists these.'}
      responses:
        '204': {description: It is deleted.}
        '400': {$ref: '#/components/responses/BadRequest'}
        '404': {$ref: '#/components/responses/NotFound'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
        '409': {$ref: '#/components/responses/Conflict'}
  /kapacitor/v1/oncall/schedules/{schedule}/shifts:
    parameters:
    - {name: schedule, in: path, required: true, schema: {type: string}}
    get:
      operationId: listShifts
      tags: [on call]
      summary: List the shifts of a schedule.
      parameters:
      - {name: from, in: query, schema: {type: string, format: date-time}, description: 'Default: now.'}
      - {name: to, in: query, schema: {type: string, format: date-time}, description: 'At most a year later. Default: 14 days later.'}
      responses:
        '200':
          description: The shifts, the earliest first.
          content:
            application/json:
              schema:
                type: object
                required: [shifts]
                properties:
                  shifts:
                    type: array
                    items:
                      type: object
                      required: [from, to, people]
                      properties:
                        from: {type: string, format: date-time}
                        to: {type: string, format: date-time}
                        people: {type: array, items: {type: string}, description: 'Empty: nobody is on call.'}
                        away: {type: array, items: {type: string}, description: Who would be on call without an absence.}
        '400': {$ref: '#/components/responses/BadRequest'}
        '404': {$ref: '#/components/responses/NotFound'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
  /kapacitor/v1/alerts/history:
    get:
      operationId: listAlertHistory
      tags: [alerts]
      summary: List changes of alerts' levels, the newest first.
      description: Kept within the limits of [alert] history-size and history-age.
      parameters:
      - {name: event, in: query, schema: {type: string}}
      - {name: topic, in: query, schema: {type: string}}
      - {name: task, in: query, schema: {type: string}}
      - {name: filter, in: query, schema: {type: string}, description: As for GET /alerts/events.}
      - {name: from, in: query, schema: {type: string, format: date-time}, description: 'Default: 24 hours ago.'}
      - {name: to, in: query, schema: {type: string, format: date-time}}
      - {name: offset, in: query, schema: {type: integer, default: 0}}
      - {name: limit, in: query, schema: {type: integer, default: 50, maximum: 1000}}
      responses:
        '200':
          description: The changes.
          content:
            application/json:
              schema:
                type: object
                required: [from, changes, total]
                properties:
                  from: {type: string, format: date-time}
                  to: {type: string, format: date-time}
                  known-since: {type: string, format: date-time, description: Older entries were deleted.}
                  responses:
                    type: array
                    description: 'With event: what people have done about the alert, newest first, as far as this member has seen it.'
                    items:
                      type: object
                      required: [time, what, by]
                      properties:
                        time: {type: string, format: date-time}
                        what: {type: string, enum: [acknowledged, handed-over, escalated]}
                        by: {type: string}
                        to: {type: string}
                        note: {type: string}
                  total: {type: integer}
                  changes:
                    type: array
                    items: {$ref: '#/components/schemas/AlertChange'}
                  missing: {$ref: '#/components/schemas/Missing'}
        '400': {$ref: '#/components/responses/BadRequest'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
  /kapacitor/v1/alerts/deliveries:
    get:
      operationId: listDeliveries
      tags: [alerts]
      summary: List deliveries to handlers.
      description: Without parameters, the pending ones, up to 10,000 of each member. With any of them also those that
        ended, the newest first.
      parameters:
      - {name: done, in: query, schema: {type: string, enum: ['true', 'false']}, description: 'true: also completed deliveries.'}
      - {name: event, in: query, schema: {type: string}}
      - {name: handler, in: query, schema: {type: string}}
      - {name: topic, in: query, schema: {type: string}}
      - {name: result, in: query, schema: {type: string, enum: [sent, given-up]}}
      - {name: body, in: query, schema: {type: string, enum: ['true', 'false']}, description: 'true: includes the content of notifications.'}
      - {name: from, in: query, schema: {type: string, format: date-time}, description: 'Default: 24 hours ago.'}
      - {name: to, in: query, schema: {type: string, format: date-time}}
      - {name: offset, in: query, schema: {type: integer, default: 0}}
      - {name: limit, in: query, schema: {type: integer, default: 50, maximum: 1000}}
      responses:
        '200':
          description: The deliveries.
          content:
            application/json:
              schema:
                type: object
                required: [link, deliveries]
                properties:
                  link: {$ref: '#/components/schemas/Link'}
                  total: {type: integer, description: With parameters.}
                  deliveries:
                    type: array
                    items: {$ref: '#/components/schemas/Delivery'}
                  missing: {$ref: '#/components/schemas/Missing'}
        '400': {$ref: '#/components/responses/BadRequest'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
  /kapacitor/v1/alerts/handlers:
    get:
      operationId: listAllHandlers
      tags: [alerts]
      summary: List the handlers of all topics with their state, failing ones first.
      responses:
        '200':
          description: The handlers.
          content:
            application/json:
              schema:
                type: object
                required: [handlers]
                properties:
                  handlers:
                    type: array
                    items: {$ref: '#/components/schemas/HandlerState'}
                  dead-letters: {type: integer, description: Number of notifications that were given up.}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
  /kapacitor/v1/alerts/dead-letters:
    get:
      operationId: listDeadLetters
      tags: [alerts]
      summary: List the dead letters of all members, for each member the oldest first.
      responses:
        '200':
          description: The dead letters.
          content:
            application/json:
              schema:
                type: object
                required: [link, dead-letters]
                properties:
                  link: {$ref: '#/components/schemas/Link'}
                  dead-letters:
                    type: array
                    items: {$ref: '#/components/schemas/DeadLetter'}
                  missing: {$ref: '#/components/schemas/Missing'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
  /kapacitor/v1/alerts/dead-letters/{letter}:
    parameters:
    - {$ref: '#/components/parameters/letter'}
    delete:
      operationId: deleteDeadLetter
      tags: [alerts]
      summary: Delete a dead letter.
      responses:
        '204': {description: It is deleted.}
        '404': {$ref: '#/components/responses/NotFound'}
        '409': {$ref: '#/components/responses/Conflict'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
  /kapacitor/v1/alerts/dead-letters/{letter}/replay:
    parameters:
    - {$ref: '#/components/parameters/letter'}
    post:
      operationId: replayDeadLetter
      tags: [alerts]
      summary: Send a dead letter again.
      responses:
        '204': {description: An attempt was started.}
        '404': {$ref: '#/components/responses/NotFound'}
        '409': {$ref: '#/components/responses/Conflict'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
  /kapacitor/v1/config:
    get:
      operationId: listConfig
      tags: [server]
      summary: The sections that can be changed while the server runs; secrets are shown as true (set) or false.
      responses:
        '200':
          description: The sections.
          content:
            application/json:
              schema:
                type: object
                required: [link, sections]
                properties:
                  link: {$ref: '#/components/schemas/Link'}
                  sections:
                    type: object
                    additionalProperties: {$ref: '#/components/schemas/ConfigSection'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
    post:
      operationId: updateNoConfig
      tags: [server]
      summary: 'Refused: the path needs the name of a section.'
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/ConfigUpdate'}
      responses:
        '204': {description: Never.}
        '400': {$ref: '#/components/responses/BadRequest'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
  /kapacitor/v1/config/{section}:
    parameters:
    - {$ref: '#/components/parameters/section'}
    get:
      operationId: showConfigSection
      tags: [server]
      summary: Show a section.
      responses:
        '200':
          description: The section.
          content:
            application/json:
              schema: {$ref: '#/components/schemas/ConfigSection'}
        '404': {$ref: '#/components/responses/NotFound'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
    post:
      operationId: updateConfigSection
      tags: [server]
      summary: Change a section, or add and remove its elements.
      description: Unknown options are refused with their names.
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/ConfigUpdate'}
      responses:
        '204': {description: 'The change is in effect on this member, and soon on the others.'}
        '400': {$ref: '#/components/responses/BadRequest'}
        '404': {$ref: '#/components/responses/NotFound'}
        '500': {$ref: '#/components/responses/Failed'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
  /kapacitor/v1/config/{section}/{element}:
    parameters:
    - {$ref: '#/components/parameters/section'}
    - {$ref: '#/components/parameters/element'}
    get:
      operationId: showConfigElement
      tags: [server]
      summary: Show an element of a section.
      parameters:
      - {name: overridden, in: query, allowEmptyValue: true, schema: {type: string}, description: 'If present, the options that have an override are listed too. It needs no value.'}
      responses:
        '200':
          description: The element.
          content:
            application/json:
              schema: {$ref: '#/components/schemas/ConfigElement'}
        '404': {$ref: '#/components/responses/NotFound'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
    post:
      operationId: updateConfigElement
      tags: [server]
      summary: Change an element of a section.
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/ConfigUpdate'}
      responses:
        '204': {description: 'The change is in effect on this member, and soon on the others.'}
        '400': {$ref: '#/components/responses/BadRequest'}
        '404': {$ref: '#/components/responses/NotFound'}
        '500': {$ref: '#/components/responses/Failed'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
  /kapacitor/v1/subscriptions:
    post:
      operationId: linkSubscriptions
      tags: [server]
      summary: Check InfluxDB for new databases to subscribe to.
      responses:
        '204': {description: 'All subscriptions are up to date.'}
        '500': {$ref: '#/components/responses/Failed'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
  /kapacitor/v1/service-tests:
    get:
      operationId: listServiceTests
      tags: [server]
      summary: List the services that can be tested.
      parameters:
      - {$ref: '#/components/parameters/pattern'}
      responses:
        '200':
          description: The services.
          content:
            application/json:
              schema:
                type: object
                required: [link, services]
                properties:
                  link: {$ref: '#/components/schemas/Link'}
                  services:
                    type: array
                    items: {$ref: '#/components/schemas/ServiceTest'}
        '400': {$ref: '#/components/responses/BadRequest'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
  /kapacitor/v1/service-tests/{service}:
    parameters:
    - {$ref: '#/components/parameters/service'}
    get:
      operationId: showServiceTest
      tags: [server]
      summary: Show a service with the options of its test.
      responses:
        '200':
          description: The service.
          content:
            application/json:
              schema: {$ref: '#/components/schemas/ServiceTest'}
        '400': {$ref: '#/components/responses/BadRequest'}
        '404': {$ref: '#/components/responses/NotFound'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
    post:
      operationId: testService
      tags: [server]
      summary: Test a service.
      requestBody:
        required: true
        content:
          application/json:
            schema: {type: object, nullable: true}
      responses:
        '200':
          description: The result of the test, in `success`.
          content:
            application/json:
              schema:
                type: object
                required: [success, message]
                properties:
                  success: {type: boolean}
                  message: {type: string}
        '400': {$ref: '#/components/responses/BadRequest'}
        '404': {$ref: '#/components/responses/NotFound'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
  /kapacitor/v1/storage/stores:
    get:
      operationId: listStores
      tags: [server]
      summary: List the stores, by the names of the stock server.
      responses:
        '200':
          description: The stores.
          content:
            application/json:
              schema:
                type: object
                required: [link, storage]
                properties:
                  link: {$ref: '#/components/schemas/Link'}
                  storage:
                    type: array
                    items:
                      type: object
                      properties:
                        link: {$ref: '#/components/schemas/Link'}
                        name: {type: string}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
  /kapacitor/v1/storage/stores/{store}:
    parameters:
    - {$ref: '#/components/parameters/store'}
    post:
      operationId: storeAction
      tags: [server]
      summary: Accepted for compatibility, without effect.
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              required: [action]
              properties:
                action:
                  type: string
                  enum: [rebuild]
      responses:
        '204': {description: Nothing was changed.}
        '400': {$ref: '#/components/responses/BadRequest'}
        '404': {$ref: '#/components/responses/NotFound'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
  /kapacitor/v1/storage/backup:
    get:
      operationId: backup
      tags: [server]
      summary: 'A consistent copy of all definitions: an SQLite database.'
      responses:
        '200':
          description: The copy; Content-Length is its size.
          content:
            application/octet-stream:
              schema: {type: string, format: binary}
        '500': {$ref: '#/components/responses/Failed'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
  /kapacitor/v1/login:
    post:
      operationId: login
      tags: [server]
      summary: Log in with a cookie.
      description: The login is valid for 7 days on every member, until POST /logout or a change of the password.
      security: [{}]
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              properties:
                name: {type: string}
                password: {type: string}
                stay-signed-in: {type: boolean, description: Lets POST /login/renew extend the login.}
      responses:
        '200':
          description: The user who is logged in now.
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Me'}
        '400': {$ref: '#/components/responses/BadRequest'}
        '401': {$ref: '#/components/responses/Unauthorized'}
  /kapacitor/v1/login/renew:
    post:
      operationId: renewLogin
      tags: [server]
      summary: Make the login of the request's cookie valid for 7 days from now.
      description: It has no effect on a login without `stay-signed-in`, or on one that began or was renewed less than a day ago.
      responses:
        '204': {description: A renewed login gets its cookie again.}
        '401': {$ref: '#/components/responses/Unauthorized'}
  /kapacitor/v1/logout:
    post:
      operationId: logout
      tags: [server]
      summary: Log out.
      security: [{}]
      responses:
        '204': {description: Deleted.}
        '401': {$ref: '#/components/responses/Unauthorized'}
  /kapacitor/v1/me:
    get:
      operationId: showMe
      tags: [server]
      summary: The user of the request, and the user's permissions.
      description: Needs no credentials.
      security: [{}]
      responses:
        '200':
          description: The user.
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Me'}
        '401': {$ref: '#/components/responses/Unauthorized'}
  /kapacitor/v1/me/password:
    post:
      operationId: changePassword
      tags: [server]
      summary: Change one's own password. It ends the user's other sessions.
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              required: [password]
              properties:
                password: {type: string}
                current-password: {type: string, description: Required unless the credentials of the request contain it.}
      responses:
        '200':
          description: The user.
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Me'}
        '400': {$ref: '#/components/responses/BadRequest'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
  /kapacitor/v1/tokens:
    get:
      operationId: listTokens
      tags: [server]
      summary: List one's own tokens, with those that one has created for the site. Admins get all.
      parameters:
      - {name: user, in: query, description: Only those of this user., schema: {type: string}}
      responses:
        '200':
          description: The tokens, by user and name.
          content:
            application/json:
              schema:
                type: object
                required: [tokens]
                properties:
                  tokens: {type: array, items: {$ref: '#/components/schemas/Token'}}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
    post:
      operationId: createToken
      tags: [server]
      summary: Create a token.
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              required: [name, permissions]
              properties:
                name: {type: string}
                user: {type: string, description: Admins may name another user.}
                permissions:
                  type: array
                  items: {type: string}
                  description: Permissions of the user, or `admin`. A token with only `write_points` or `post_alerts` belongs to the site.
                duration: {type: string, description: 'By default 90d, but a token of the site does not expire.'}
      responses:
        '200':
          description: The token with its secret.
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Token'}
        '409':
          description: The user or the site has a token of this name, or too many tokens.
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Error'}
        '400': {$ref: '#/components/responses/BadRequest'}
        '404': {$ref: '#/components/responses/NotFound'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
  /kapacitor/v1/tokens/{name}:
    parameters:
    - {name: name, in: path, required: true, schema: {type: string}}
    post:
      operationId: rotateToken
      tags: [server]
      summary: Give a token a new secret. The old one stays valid for a time.
      parameters:
      - {name: user, in: query, description: Admins may name another user., schema: {type: string}}
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              properties:
                overlap: {type: string, default: 1d, description: 'How long earlier secrets stay valid; 0 ends them now.'}
      responses:
        '200':
          description: The token with its new secret.
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Token'}
        '409':
          description: The token has expired, or the site has several of this name.
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Error'}
        '400': {$ref: '#/components/responses/BadRequest'}
        '404': {$ref: '#/components/responses/NotFound'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
    patch:
      operationId: extendToken
      tags: [server]
      summary: Make a token last longer, even if it has expired. Its secret stays the same.
      parameters:
      - {name: user, in: query, description: Admins may name another user., schema: {type: string}}
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              properties:
                duration: {type: string, description: 'From now; by default 90d, or forever for a token of the site. A later expiry stays.'}
      responses:
        '200':
          description: The token.
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Token'}
        '400': {$ref: '#/components/responses/BadRequest'}
        '404': {$ref: '#/components/responses/NotFound'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
    delete:
      operationId: revokeToken
      tags: [server]
      summary: Revoke a token with all its secrets.
      parameters:
      - {name: user, in: query, description: Admins may name another user., schema: {type: string}}
      responses:
        '204': {description: The token is revoked.}
        '400': {$ref: '#/components/responses/BadRequest'}
        '404': {$ref: '#/components/responses/NotFound'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
  /kapacitor/v1/changes:
    get:
      operationId: followChanges
      tags: [server]
      summary: Follow changes of alerts, deliveries, silences, handlers and members.
      description: |-
        Server-sent events, each with one line of JSON: `hello` first, then `alerts`, `deliveries` (`{"alerts": [..]}`), `silences`,
        `handlers` (`{"ids": [..]}`) and `members`. `"more": true`: there were more than are named. `missed`: the reader was too slow.
      responses:
        '200':
          description: The events.
          content:
            text/event-stream:
              schema: {type: string}
        '503':
          description: There are too many readers on this member.
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Error'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
  /kapacitor/v1/users:
    get:
      operationId: listUsers
      tags: [server]
      summary: List users, by name. Admins only.
      parameters:
      - {$ref: '#/components/parameters/pattern'}
      - {$ref: '#/components/parameters/userFields'}
      - {$ref: '#/components/parameters/offset'}
      - {$ref: '#/components/parameters/limit'}
      responses:
        '200':
          description: The users.
          content:
            application/json:
              schema:
                type: object
                required: [users]
                properties:
                  users:
                    type: array
                    items: {$ref: '#/components/schemas/User'}
        '400': {$ref: '#/components/responses/BadRequest'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
    post:
      operationId: createUser
      tags: [server]
      summary: Create a user. Admins only. While there is no admin, requests from this machine may create one.
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/UserDefinition'}
      responses:
        '200':
          description: The user.
          content:
            application/json:
              schema: {$ref: '#/components/schemas/User'}
        '400': {$ref: '#/components/responses/BadRequest'}
        '409': {$ref: '#/components/responses/Conflict'}
        '500': {$ref: '#/components/responses/Failed'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
  /kapacitor/v1/users/{user}:
    parameters:
    - {$ref: '#/components/parameters/user'}
    get:
      operationId: showUser
      tags: [server]
      summary: Show a user. Admins only.
      responses:
        '200':
          description: The user.
          content:
            application/json:
              schema: {$ref: '#/components/schemas/User'}
        '400': {$ref: '#/components/responses/BadRequest'}
        '404': {$ref: '#/components/responses/NotFound'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
    patch:
      operationId: updateUser
      tags: [server]
      summary: Change a user. Admins only. Missing fields stay the same.
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/UserChange'}
      responses:
        '200':
          description: The user.
          content:
            application/json:
              schema: {$ref: '#/components/schemas/User'}
        '400': {$ref: '#/components/responses/BadRequest'}
        '404': {$ref: '#/components/responses/NotFound'}
        '409': {$ref: '#/components/responses/Conflict'}
        '500': {$ref: '#/components/responses/Failed'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
    delete:
      operationId: deleteUser
      tags: [server]
      summary: Delete a user. Admins only.
      responses:
        '204': {description: The user is deleted.}
        '400': {$ref: '#/components/responses/BadRequest'}
        '409': {$ref: '#/components/responses/Conflict'}
        '500': {$ref: '#/components/responses/Failed'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
  /kapacitor/v1/crashes:
    get:
      operationId: listCrashes
      tags: [server]
      summary: List the latest 100 crashes of the cluster, the oldest first, and what is quarantined on this server.
      responses:
        '200':
          description: The crashes.
          content:
            application/json:
              schema:
                type: object
                required: [crashes, quarantined]
                properties:
                  crashes:
                    type: array
                    items:
                      type: object
                      required: [time, member, host, version, cause, work]
                      properties:
                        time: {type: string, format: date-time}
                        member: {type: string}
                        host: {type: string}
                        version: {type: string}
                        cause: {type: string, description: 'The signal, or which thread made no progress.'}
                        work: {type: array, items: {type: string}, description: 'What the thread worked on, the innermost first.'}
                  quarantined: {type: array, items: {type: string}}
        '401': {$ref: '#/components/responses/Unauthorized'}
  /kapacitor/v1/crashes/retry:
    post:
      operationId: retryCrash
      tags: [server]
      summary: End a quarantine on all members. Admins only.
      description: A file is quarantined on one server only, and is used again at its next start.
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              required: [work]
              properties:
                work: {type: string, description: 'One of the names in `quarantined`.'}
      responses:
        '204': {description: The work is tried again.}
        '400': {$ref: '#/components/responses/BadRequest'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '404': {$ref: '#/components/responses/NotFound'}
  /kapacitor/v1/audit:
    get:
      operationId: listAudit
      tags: [server]
      summary: List who changed what, the newest first. Admins only.
      description: Changes of definitions, other requests that change something, and backups.
        Secrets are removed. Each member keeps up to 64 MiB, for [audit] age.
      parameters:
      - {name: from, in: query, schema: {type: string, format: date-time}, description: 'Default: 7 days ago.'}
      - {name: user, in: query, schema: {type: string}}
      - {name: kind, in: query, schema: {type: string}, description: 'task, template, handler, silence, inhibition, retirement, config, user, database, on-call, or the first part of the path of a request.'}
      - {name: id, in: query, schema: {type: string}, description: 'Of a handler: TOPIC/ID. Of a configuration: SECTION/ELEMENT.'}
      - {name: offset, in: query, schema: {type: integer, default: 0}}
      - {name: limit, in: query, schema: {type: integer, default: 100}}
      responses:
        '200':
          description: The changes.
          content:
            application/json:
              schema:
                type: object
                required: [changes, total]
                properties:
                  changes:
                    type: array
                    items:
                      type: object
                      required: [time, user, address, host, kind, id, change, difference]
                      properties:
                        time: {type: string, format: date-time}
                        user: {type: string, description: 'Empty: authentication is disabled.'}
                        address: {type: string, description: Of the client.}
                        host: {type: string, description: The member that made the change.}
                        member: {type: string, description: Its ID. Old records may lack it.}
                        kind: {type: string}
                        id: {type: string}
                        change: {type: string, description: 'created, changed, deleted or restored; else the method of the request.'}
                        difference: {type: string}
                  total: {type: integer}
                  missing: {$ref: '#/components/schemas/Missing'}
        '400': {$ref: '#/components/responses/BadRequest'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
    post:
      operationId: addAudit
      tags: [server]
      summary: Add a record. For members of the cluster only; they use /kapacitor/v1/cluster/records instead.
      requestBody:
        required: true
        content:
          application/json:
            schema: {type: object}
      responses:
        '204': {description: Added.}
        '400': {$ref: '#/components/responses/BadRequest'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
  /kapacitor/v1/cluster/records:
    post:
      operationId: exchangeRecords
      tags: [cluster]
      summary: Exchange records of the audit and the history. For members of the cluster only.
      requestBody:
        required: true
        content:
          application/octet-stream:
            schema: {type: string, format: binary}
      responses:
        '200':
          description: The response to the message.
          content:
            application/octet-stream:
              schema: {type: string, format: binary}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
  /kapacitor/v1/loglevel:
    post:
      operationId: setLogLevel
      tags: [server]
      summary: Change the log level until the next start.
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              required: [level]
              properties:
                level:
                  type: string
                  enum: [debug, info, error, DEBUG, INFO, ERROR]
      responses:
        '204': {description: Changed.}
        '400': {$ref: '#/components/responses/BadRequest'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
  /kapacitor/v1/explain/{task}:
    parameters:
    - {$ref: '#/components/parameters/task'}
    get:
      operationId: explainTask
      tags: [tasks]
      summary: 'Input and output of each node of a running task, and the reasons for dropped points.'
      description: With any of the parameters also the reasons for an alert, or for its absence.
      parameters:
      - {name: event, in: query, schema: {type: string}, description: 'An event ID; by default the series that alerts, or is nearest
          to it.'}
      - {name: at, in: query, schema: {type: string, format: date-time}, description: 'Default: the latest time.'}
      - {name: node, in: query, schema: {type: string}, description: An alert node; by default the first one.}
      responses:
        '200':
          description: 'Nodes, parents before children: counts, drops and errors by reason, edges.'
          content:
            application/json:
              schema:
                type: object
                required: [nodes]
                properties:
                  nodes: {type: array, items: {$ref: '#/components/schemas/ExplainedNode'}}
                  filled_from: {type: string, format: date-time, description: 'The windows have data from InfluxDB, from then on.'}
                  why: {$ref: '#/components/schemas/Why'}
                  warnings: {type: array, items: {type: string}, description: 'Points that the task misses only because of their retention
                      policy, and options that would prevent wrong alerts. Absent when there are none.'}
        '400': {$ref: '#/components/responses/BadRequest'}
        '404': {$ref: '#/components/responses/NotFound'}
        '409': {$ref: '#/components/responses/Conflict'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
  /kapacitor/v1/trace/{task}:
    parameters:
    - {$ref: '#/components/parameters/task'}
    get:
      operationId: traceTask
      tags: [tasks]
      summary: 'Follow single messages through the nodes of a running task, a line of JSON each, until the task ends.'
      parameters:
      - {name: every, in: query, description: 'Follow one of this many messages; default 1.', schema: {type: integer, minimum: 1}}
      - {name: limit, in: query, description: 'Largest number of messages per second; default 20.', schema: {type: integer, minimum: 1}}
      responses:
        '200':
          description: Lines.
          content:
            application/json:
              schema: {type: object}
        '400': {$ref: '#/components/responses/BadRequest'}
        '404': {$ref: '#/components/responses/NotFound'}
        '409': {$ref: '#/components/responses/Conflict'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
  /kapacitor/v1/logs:
    get:
      operationId: followLog
      tags: [server]
      summary: 'Follow the log: an endless stream of new lines.'
      parameters:
      - {$ref: '#/components/parameters/lvl'}
      - {$ref: '#/components/parameters/logFilter'}
      responses:
        '200':
          description: |
            Lines as logfmt, or for those who accept application/json an object a line; there the tags and the fields of a
            logged point are the objects "tag" and "field".
          content:
            application/logfmt:
              schema: {type: string}
        '400': {$ref: '#/components/responses/BadRequest'}
        '503': {$ref: '#/components/responses/Unavailable'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
  /kapacitor/v1/sideload/reload:
    post:
      operationId: reloadSideload
      tags: [server]
      summary: Reload the sources of sideload nodes.
      responses:
        '204': {description: All members that are reached use the new values.}
        '500': {description: A source or a member has failed. The others were reloaded., content: {application/json: {schema: {$ref: '#/components/schemas/Error'}}}}
        '503': {description: The cluster has not confirmed the reload., content: {application/json: {schema: {$ref: '#/components/schemas/Error'}}}}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
  /kapacitor/v1/debug/vars:
    get:
      operationId: showVars
      tags: [server]
      summary: Show all statistics of the server.
      responses:
        '200':
          description: The statistics.
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Vars'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
  /kapacitor/v1/debug/pprof/profile:
    get:
      operationId: takeProfile
      tags: [server]
      summary: A CPU profile for `pprof`. Needs `[http] pprof-enabled`.
      parameters:
        - {name: seconds, in: query, schema: {type: integer, minimum: 1, maximum: 120, default: 30}}
      responses:
        '200':
          description: The format of gperftools.
          content:
            application/octet-stream:
              schema: {type: string, format: binary}
        '400': {$ref: '#/components/responses/BadRequest'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
        '409':
          description: Another profile is in progress.
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Error'}
  /kapacitor/v1/debug/pprof/cmdline:
    get:
      operationId: showCmdline
      tags: [server]
      summary: Show the command line of the server. Needs `[http] pprof-enabled`.
      responses:
        '200':
          description: The arguments, each followed by a NUL character.
          content:
            text/plain:
              schema: {type: string}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
  /kapacitor/v1/metrics:
    get:
      operationId: showMetrics
      tags: [server]
      summary: Show all statistics of the server for Prometheus.
      parameters:
        - {name: detail, in: query, description: Adds the series of each node and edge., schema: {type: string, enum: [nodes]}}
        - {name: names, in: query, deprecated: true, description: Has no effect., schema: {type: string}}
      responses:
        '200':
          description: The text format, version 0.0.4.
          content:
            text/plain:
              schema: {type: string}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
  /metrics:
    get:
      operationId: showMetricsAtRoot
      tags: [server]
      summary: Show all statistics of the server for Prometheus.
      parameters:
        - {name: detail, in: query, description: Adds the series of each node and edge., schema: {type: string, enum: [nodes]}}
        - {name: names, in: query, deprecated: true, description: Has no effect., schema: {type: string}}
      responses:
        '200':
          description: The text format, version 0.0.4.
          content:
            text/plain:
              schema: {type: string}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
  /kapacitor/v1/:routes:
    get:
      operationId: listRoutes
      tags: [server]
      summary: List the patterns of all routes with their methods.
      responses:
        '200':
          description: The patterns.
          content:
            application/json:
              schema:
                type: object
                additionalProperties:
                  type: array
                  items: {type: string}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
  /kapacitor/v1/cluster:
    get:
      operationId: showCluster
      tags: [cluster]
      summary: Show the cluster and its members, this one first.
      responses:
        '200':
          description: The cluster.
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Cluster'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
  /kapacitor/v1/cluster/members:
    post:
      operationId: addMember
      tags: [cluster]
      summary: Add a member to this cluster. For admins.
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              required: [rpc-address]
              properties:
                rpc-address: {type: string, description: 'Its RPC address: host:9091.'}
                fingerprint: {type: string, description: Fingerprint of its key; by default the first key that answers is trusted.}
                join-token: {type: string, description: 'Join token of a server with an admin, from POST /cluster/join-token on that server.'}
      responses:
        '200':
          description: The member, which has joined.
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Member'}
        '204': {description: 'It has joined, and was removed in the meantime.'}
        '400': {$ref: '#/components/responses/BadRequest'}
        '409': {$ref: '#/components/responses/Conflict'}
        '500': {$ref: '#/components/responses/Failed'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
  /kapacitor/v1/cluster/join-token:
    post:
      operationId: makeJoinToken
      tags: [cluster]
      summary: Create a token with which another cluster can add this server, once and within an hour. For admins.
      responses:
        '200':
          description: The token.
          content:
            application/json:
              schema:
                type: object
                required: [join-token]
                properties:
                  join-token: {type: string}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
  /kapacitor/v1/cluster/members/{member}:
    parameters:
    - {$ref: '#/components/parameters/member'}
    delete:
      operationId: removeMember
      tags: [cluster]
      summary: Remove a member. It becomes a cluster of its own, with its tasks disabled. For admins.
      parameters:
      - {name: report, in: query, schema: {type: boolean, default: false}, description: Return a report.}
      responses:
        '200':
          description: It is removed; the report.
          content:
            application/json:
              schema:
                allOf:
                - {$ref: '#/components/schemas/Member'}
                - type: object
                  properties:
                    heard: {type: boolean, description: 'Whether the member was informed; if not, it learns this when it returns.'}
                    why: {type: string, description: Why the member was not informed.}
        '204': {description: It is removed.}
        '400': {$ref: '#/components/responses/BadRequest'}
        '404': {$ref: '#/components/responses/NotFound'}
        '409': {$ref: '#/components/responses/Conflict'}
        '500': {$ref: '#/components/responses/Failed'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
  /kapacitor/v1/cluster/databases:
    get:
      operationId: listForwarding
      tags: [cluster]
      summary: List the databases with write forwarding or a rule for equal points.
      responses:
        '200':
          description: The databases.
          content:
            application/json:
              schema:
                type: object
                properties:
                  link: {$ref: '#/components/schemas/Link'}
                  databases:
                    type: array
                    items:
                      type: object
                      properties:
                        name: {type: string}
                        forward: {type: boolean}
                        equal-points: {type: string, enum: [auto, each, once]}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
    post:
      operationId: setForwarding
      tags: [cluster]
      summary: Set write forwarding for a database, its rule for equal points, or both.
      description: With forwarding, a member in a minority answers writes with 503, so that clients use another member.
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              required: [name]
              properties:
                name: {type: string, description: Name of the database.}
                forward: {type: boolean}
                equal-points: {type: string, enum: [auto, each, once]}
      responses:
        '204': {description: Changed for the whole cluster.}
        '400': {$ref: '#/components/responses/BadRequest'}
        '404': {$ref: '#/components/responses/NotFound'}
        '500': {$ref: '#/components/responses/Failed'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
  /kapacitor/v1/cluster/databases/{database}:
    parameters:
    - {$ref: '#/components/parameters/database'}
    delete:
      operationId: stopForwarding
      tags: [cluster]
      summary: Disable write forwarding for a database.
      responses:
        '204': {description: From now on a member in a minority accepts its writes.}
        '400': {$ref: '#/components/responses/BadRequest'}
        '404': {$ref: '#/components/responses/NotFound'}
        '500': {$ref: '#/components/responses/Failed'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
  /kapacitor/v1/influxdb/queues:
    get:
      operationId: listInfluxdbQueues
      tags: [data]
      summary: Show the queues for InfluxDB on all members. For admins.
      responses:
        '200':
          description: A queue for each InfluxDB, database and retention policy that was written to.
          content:
            application/json:
              schema:
                type: object
                required: [link, queues]
                properties:
                  link: {$ref: '#/components/schemas/Link'}
                  queues:
                    type: array
                    items: {$ref: '#/components/schemas/InfluxdbQueue'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
  /kapacitor/v1/influxdb/queues/{influxdb}:
    parameters:
    - {$ref: '#/components/parameters/influxdb'}
    - {$ref: '#/components/parameters/queueDatabase'}
    - {$ref: '#/components/parameters/queuePolicy'}
    post:
      operationId: actOnInfluxdbQueue
      tags: [data]
      summary: Retry, pause or resume queues for InfluxDB. For admins.
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              required: [action]
              properties:
                action: {type: string, enum: [retry, pause, resume]}
      responses:
        '204': {description: Done on all members.}
        '400': {$ref: '#/components/responses/BadRequest'}
        '404': {$ref: '#/components/responses/NotFound'}
        '500': {$ref: '#/components/responses/Failed'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
    delete:
      operationId: dropInfluxdbQueue
      tags: [data]
      summary: Delete queued or refused points. For admins.
      parameters:
      - {$ref: '#/components/parameters/refused'}
      - name: before
        in: query
        description: Only points that arrived before this time.
        schema: {type: string, format: date-time}
      responses:
        '204': {description: It is deleted on all members.}
        '400': {$ref: '#/components/responses/BadRequest'}
        '404': {$ref: '#/components/responses/NotFound'}
        '500': {$ref: '#/components/responses/Failed'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
  /kapacitor/v1/influxdb/queues/{influxdb}/lines:
    parameters:
    - {$ref: '#/components/parameters/influxdb'}
    get:
      operationId: exportInfluxdbQueue
      tags: [data]
      summary: Export the queued points of this member, or the refused ones. For admins.
      parameters:
      - {$ref: '#/components/parameters/queueDatabase'}
      - {$ref: '#/components/parameters/queuePolicy'}
      - {$ref: '#/components/parameters/refused'}
      responses:
        '200':
          description: Line protocol in the format of influx -import, with the database and policy in comments.
          content:
            text/plain:
              schema: {type: string}
        '400': {$ref: '#/components/responses/BadRequest'}
        '404': {$ref: '#/components/responses/NotFound'}
        '500': {$ref: '#/components/responses/Failed'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
  /kapacitor/v1/activity:
    get:
      operationId: listActivity
      tags: [tasks]
      summary: List the activity of tasks, those that sent most messages to people first, and the tasks that cannot alert.
      parameters:
      - {name: filter, in: query, schema: {type: string}, description: A part of the ID.}
      - {name: offset, in: query, schema: {type: integer, default: 0}}
      - {name: limit, in: query, schema: {type: integer, default: 100, maximum: 1000}}
      - {name: look, in: query, schema: {type: integer, default: 10, maximum: 1000}, description: Largest number of tasks in look-at.}
      responses:
        '200':
          description: The tasks.
          content:
            application/json:
              schema:
                type: object
                required: [all, cannot-alert, look-at, total, tasks]
                properties:
                  all: {type: integer, description: Number of defined tasks.}
                  cannot-alert: {type: integer}
                  look-at:
                    type: object
                    required: [total, tasks]
                    properties:
                      total: {type: integer}
                      tasks:
                        type: array
                        items: {$ref: '#/components/schemas/TaskActivity'}
                  total: {type: integer, description: Number of tasks that match the filter.}
                  tasks:
                    type: array
                    items: {$ref: '#/components/schemas/TaskActivity'}
        '400': {$ref: '#/components/responses/BadRequest'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
  /kapacitor/v1/watching:
    get:
      operationId: listWatching
      tags: [tasks]
      summary: List the running tasks that watch a host or other series with these tags, also those without alerts.
      parameters:
      - {name: filter, in: query, schema: {type: string}, description: 'As for alerts: text in the values of tags, tag=pattern.'}
      - {name: task, in: query, schema: {type: string}, description: Its ID.}
      - {name: node, in: query, schema: {type: string}, description: 'An alert node; by default the one with the most series.'}
      - {name: limit, in: query, schema: {type: integer, default: 50, maximum: 1000}}
      responses:
        '200':
          description: The tasks, first those with alerts.
          content:
            application/json:
              schema:
                type: object
                required: [total, tasks]
                properties:
                  total: {type: integer}
                  tasks:
                    type: array
                    items:
                      type: object
                      required: [id, series, open]
                      properties:
                        id: {type: string}
                        series: {type: integer, description: Number of matching groups of the alert node.}
                        open: {$ref: '#/components/schemas/ByLevel'}
        '400': {$ref: '#/components/responses/BadRequest'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
  /kapacitor/v1/cluster/figures:
    get:
      operationId: showFigures
      tags: [cluster]
      summary: Show the statistics of each member.
      responses:
        '200':
          description: The members, in the order in which they were added.
          content:
            application/json:
              schema:
                type: object
                required: [members]
                properties:
                  members:
                    type: array
                    items:
                      type: object
                      required: [id, answers, status]
                      properties:
                        id: {type: string}
                        name: {type: string}
                        version: {type: string}
                        rpc-address: {type: string}
                        api-address: {type: string}
                        status: {type: string}
                        asked: {type: boolean, description: This member answers the request.}
                        answers: {type: boolean}
                        figures: {$ref: '#/components/schemas/Figures'}
                        problems:
                          type: array
                          description: Problems of the member, a sentence each.
                          items: {type: string}
                        warnings: {type: array, items: {type: string}}
                        advice: {type: object, additionalProperties: {type: string}, description: What to do about each of the problems and warnings.}
                        definitions-behind: {type: integer, description: 'Number of changed definitions that the member has not confirmed to the answering one.'}
                        reaches:
                          type: array
                          description: 'IDs of the other members that it reaches. If the lists of members differ, the network is partitioned.'
                          items: {type: string}
                        open: {$ref: '#/components/schemas/ByLevel'}
                        away-since: {type: string, format: date-time, description: Since when it does not answer.}
                        last:
                          description: The latest statistics of a member that does not answer.
                          allOf: [{$ref: '#/components/schemas/Figures'}]
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
  /kapacitor/v1/cluster/log:
    get:
      operationId: showClusterLog
      tags: [cluster]
      summary: Show the cluster's log, newest lines first.
      parameters:
      - {name: events, in: query, schema: {type: boolean}, description: 'Only members that join, leave, fail or lead, and warnings and errors.'}
      - {name: offset, in: query, schema: {type: integer, default: 0}}
      - {name: limit, in: query, schema: {type: integer, default: 50, maximum: 1000}}
      responses:
        '200':
          description: Lines from the logs of all members.
          content:
            application/json:
              schema:
                type: object
                required: [entries]
                properties:
                  entries:
                    type: array
                    items:
                      type: object
                      required: [time, level, text]
                      properties:
                        time: {type: string, format: date-time}
                        member: {type: string}
                        name: {type: string}
                        level: {type: string, enum: [info, warn, error]}
                        kind:
                          type: string
                          description: 'The event, if the line is one. It is about the member in `fields`, or else about the one that has logged it.'
                          enum: [started, added, joined, removed, alive, suspected, failed, stopped, leading, problem]
                        text: {type: string}
                        fields: {type: object}
                  missing: {$ref: '#/components/schemas/Missing'}
        '400': {$ref: '#/components/responses/BadRequest'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
  /kapacitor/v1/cluster/status:
    get:
      operationId: showClusterStatus
      tags: [cluster]
      summary: Show the state of the cluster, as this member sees it.
      responses:
        '200':
          description: The requested data.
          content:
            application/json:
              schema: {$ref: '#/components/schemas/ClusterStatus'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
  /kapacitor/v1/cluster/topics:
    get:
      operationId: showTopicOwners
      tags: [cluster]
      summary: The members that accept the events of topics. The first one delivers them.
      parameters:
      - name: topic
        in: query
        description: Only this topic; it need not exist.
        schema: {type: string}
      responses:
        '200':
          description: The requested data.
          content:
            application/json:
              schema: {$ref: '#/components/schemas/TopicOwners'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
  /kapacitor/v1/cluster/tasks:
    get:
      operationId: showTaskMembers
      tags: [cluster]
      summary: The members that run the enabled tasks.
      parameters:
      - name: task
        in: query
        description: Only this task.
        schema: {type: string}
      responses:
        '200':
          description: The requested data.
          content:
            application/json:
              schema: {$ref: '#/components/schemas/TaskMembers'}
        '404': {$ref: '#/components/responses/NotFound'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
  /kapacitor/v1/cluster/gossip-key:
    get:
      operationId: showGossipKey
      tags: [cluster]
      summary: Show the gossip keys. Only for admins, on the member's own machine.
      responses:
        '200':
          description: The requested data.
          content:
            application/json:
              schema: {$ref: '#/components/schemas/GossipKey'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
  /kapacitor/v1/cluster/gossip-key/rotate:
    post:
      operationId: rotateGossipKey
      tags: [cluster]
      summary: Replace the gossip key. For admins.
      responses:
        '204': {description: The rotation has started. It is complete when gossip-key-stage of the status is steady.}
        '409': {$ref: '#/components/responses/Conflict'}
        '500': {$ref: '#/components/responses/Failed'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
components:
  securitySchemes:
    basic: {type: http, scheme: basic, description: 'Also as parameters: u=USER&p=PASSWORD. A subscription of InfluxDB:
        user ~subscriber.'}
    bearer: {type: http, scheme: bearer, description: A named token; or a JWT signed with shared-secret; claims username and
        exp.}
  responses:
    BadRequest:
      description: The request is invalid; the message names the position.
      content:
        application/json:
          schema: {$ref: '#/components/schemas/Error'}
    Unauthorized:
      description: 'No credentials, or wrong ones.'
      content:
        application/json:
          schema: {$ref: '#/components/schemas/Error'}
    Forbidden:
      description: The user lacks the permission, or the configuration API is disabled.
      content:
        application/json:
          schema: {$ref: '#/components/schemas/Error'}
    NotFound:
      description: It does not exist.
      content:
        application/json:
          schema: {$ref: '#/components/schemas/Error'}
    Conflict:
      description: Not possible in the present state.
      content:
        application/json:
          schema: {$ref: '#/components/schemas/Error'}
    TooLarge:
      description: The body is larger than the limit that the message names.
      content:
        application/json:
          schema: {$ref: '#/components/schemas/Error'}
    Failed:
      description: The server failed.
      content:
        application/json:
          schema: {$ref: '#/components/schemas/Error'}
    Unavailable:
      description: Too many clients, or the server is stopping.
      content:
        application/json:
          schema: {$ref: '#/components/schemas/Error'}
    WriteRefused:
      description: A line is invalid, or db is missing.
      content:
        text/plain:
          schema: {type: string}
    WriteTooLarge:
      description: The body is larger than [http] max-write-size.
      content:
        text/plain:
          schema: {type: string}
    WriteLater:
      description: The tasks are behind, or the server is stopping or not ready. Send the request again.
    WriteFailed:
      description: The server failed.
      content:
        text/plain:
          schema: {type: string}
  parameters:
    ifVersion:
      name: if-version
      in: query
      description: 'The request fails with 409 unless the definition has this version, from /definitions/versions. `none` means that it must not exist.'
      schema: {type: string, pattern: '^([0-9a-f]{16}|none)$'}
    answer:
      name: do
      in: query
      description: Acknowledge the alert, silence it for 2 hours, release it, end that silence, or end the alert. For GET what the page suggests.
      schema: {type: string, enum: [take, silence, release, end-silence, end]}
    influxdb:
      name: influxdb
      in: path
      required: true
      description: 'The name of an [[influxdb]] section.'
      schema: {type: string}
    queueDatabase:
      name: database
      in: query
      description: Only queues for this database.
      schema: {type: string}
    queuePolicy:
      name: retention-policy
      in: query
      description: Only queues for this retention policy.
      schema: {type: string}
    refused:
      name: refused
      in: query
      description: What InfluxDB refused, in place of what waits.
      schema: {type: boolean, default: false}
    task:
      name: task
      in: path
      required: true
      schema: {type: string}
    endpoint:
      name: endpoint
      in: path
      required: true
      schema: {type: string}
    template:
      name: template
      in: path
      required: true
      schema: {type: string}
    recording:
      name: recording
      in: path
      required: true
      schema: {type: string}
    replay:
      name: replay
      in: path
      required: true
      schema: {type: string}
    topic:
      name: topic
      in: path
      required: true
      schema: {type: string}
    event:
      name: event
      in: path
      required: true
      schema: {type: string}
    handler:
      name: handler
      in: path
      required: true
      schema: {type: string}
    silence:
      name: silence
      in: path
      required: true
      schema: {type: string}
    letter:
      name: letter
      in: path
      required: true
      schema: {type: string}
    section:
      name: section
      in: path
      required: true
      schema: {type: string}
    element:
      name: element
      in: path
      required: true
      schema: {type: string}
    service:
      name: service
      in: path
      required: true
      schema: {type: string}
    store:
      name: store
      in: path
      required: true
      schema: {type: string}
    user:
      name: user
      in: path
      required: true
      schema: {type: string}
    database: {name: database, in: path, required: true, description: Name of a database., schema: {type: string}}
    member:
      name: member
      in: path
      required: true
      schema: {type: string}
    db:
      name: db
      in: query
      description: The database; required.
      schema: {type: string}
      required: true
    rp:
      name: rp
      in: query
      description: The retention policy; without it the default one.
      schema: {type: string}
    precision:
      name: precision
      in: query
      description: Unit of the times.
      schema:
        type: string
        default: n
        enum: [n, ns, u, ms, s, m, h]
    consistency:
      name: consistency
      in: query
      description: As InfluxDB takes it; a value that it does not know is refused, any other changes nothing.
      schema: {type: string, enum: [any, one, quorum, all]}
    pattern:
      name: pattern
      in: query
      description: Only IDs that fit.
      schema: {type: string}
    offset:
      name: offset
      in: query
      description: How many to skip.
      schema: {type: integer, default: 0}
    limit:
      name: limit
      in: query
      description: How many at most.
      schema: {type: integer, default: 100}
    scriptFormat:
      name: script-format
      in: query
      description: How the script is shown.
      schema:
        type: string
        default: formatted
        enum: [formatted, raw]
    dotView:
      name: dot-view
      in: query
      description: Where the graph shows figures.
      schema:
        type: string
        default: attributes
        enum: [attributes, labels]
    replayId:
      name: replay-id
      in: query
      description: Show the task as it runs in this replay.
      schema: {type: string}
    cost:
      name: cost
      in: query
      description: Also show what the task and its nodes hold (bytes) and have taken of a processor (cpu_ns).
      schema:
        type: string
        default: 'false'
        enum: ['false', 'true']
    warnings:
      name: warnings
      in: query
      description: Also returns expressions that always fail at run time.
      schema:
        type: string
        default: 'false'
        enum: ['false', 'true']
    minLevel:
      name: min-level
      in: query
      description: Only this level and above.
      schema:
        type: string
        default: OK
        enum: [OK, INFO, WARNING, CRITICAL]
    taskFields:
      name: fields
      in: query
      description: Only these fields, with ID and link; may be repeated.
      schema:
        type: array
        items:
          type: string
          enum: [link, id, type, template-id, dbrps, script, vars, dot, status, executing, error, stats, cost, activity, file, created,
            modified, last-enabled]
    templateFields:
      name: fields
      in: query
      description: Only these fields, with ID and link; may be repeated.
      schema:
        type: array
        items:
          type: string
          enum: [link, id, type, script, vars, dot, error, created, modified]
    recordingFields:
      name: fields
      in: query
      description: Only these fields, with ID and link; may be repeated.
      schema:
        type: array
        items:
          type: string
          enum: [link, id, type, size, date, error, status, progress]
    replayFields:
      name: fields
      in: query
      description: Only these fields, with ID and link; may be repeated.
      schema:
        type: array
        items:
          type: string
          enum: [link, id, recording, task, recording-time, clock, date, error, status, progress]
    userFields:
      name: fields
      in: query
      description: Only these fields, with ID and link; may be repeated.
      schema:
        type: array
        items:
          type: string
          enum: [link, name, type, permissions]
    lvl:
      name: lvl
      in: query
      description: A level exactly (info), or with all above (info+).
      schema: {type: string}
    logFilter:
      name: '*'
      in: query
      description: 'NAME=VALUE: a field that a line must have; each name once.'
      schema: {type: string}
  schemas:
    ReportFigures:
      type: object
      required: [name, alerts, pages, at-night, escalations, on-call-seconds]
      properties:
        name: {type: string, description: 'The team, the rule, the person, or the Monday of the week. It is empty for alerts without a team.'}
        alerts: {type: integer, description: The alerts that began in the range.}
        pages: {type: integer}
        at-night: {type: integer, description: 'The pages from 22:00 to 07:00.'}
        escalations: {type: integer, description: The alerts that went on to a further person.}
        to-acknowledge: {$ref: '#/components/schemas/Percentiles'}
        to-resolve: {$ref: '#/components/schemas/Percentiles'}
        on-call-seconds: {type: integer}
        task: {type: string, description: 'For a rule of this server, the task to backtest.'}
    Percentiles:
      type: object
      required: [count, median-seconds, p90-seconds]
      properties:
        count: {type: integer}
        median-seconds: {type: integer}
        p90-seconds: {type: integer}
    HeartbeatDefinition:
      type: object
      required: [topic]
      properties:
        id: {type: string}
        interval: {type: string, description: 'The alert is raised when no ping has come for this long, from 1s to 400d.'}
        cron: {type: string, description: 'The times at which the job starts, instead of `interval`.'}
        zone: {type: string, description: 'The time zone of `cron`. Default: UTC.'}
        grace: {type: string, description: 'How long after a start the ping may come. Default: 1h.'}
        topic: {type: string, description: 'The topic of the alert, or schedule:NAME.'}
        level: {type: string, description: 'INFO, WARNING or CRITICAL, which is the default.'}
        message: {type: string}
        labels: {type: object, additionalProperties: {type: string}}
        match: {type: array, items: {type: string}, description: 'A posted alert that satisfies these matchers is a ping.'}
    Heartbeat:
      type: object
      required: [id, topic, state]
      properties:
        id: {type: string}
        interval: {type: string, description: 'The alert is raised when no ping has come for this long, from 1s to 400d.'}
        cron: {type: string, description: 'The times at which the job starts, instead of `interval`.'}
        zone: {type: string, description: 'The time zone of `cron`. Default: UTC.'}
        grace: {type: string, description: 'How long after a start the ping may come. Default: 1h.'}
        topic: {type: string, description: 'The topic of the alert, or schedule:NAME.'}
        level: {type: string, description: 'INFO, WARNING or CRITICAL, which is the default.'}
        message: {type: string}
        labels: {type: object, additionalProperties: {type: string}}
        match: {type: array, items: {type: string}, description: 'A posted alert that satisfies these matchers is a ping.'}
        state: {type: string, enum: [waiting, ok, overdue, failed], description: 'A heartbeat is waiting before its first ping, and has failed if its last ping says so.'}
        pinged: {type: string, format: date-time, description: The time of the last ping.}
        due: {type: string, format: date-time, description: The time from which a ping is overdue.}
    RaiseCommand:
      type: object
      required: [topic, message]
      properties:
        topic: {type: string, description: 'A topic with handlers, a schedule, or schedule:NAME.'}
        message: {type: string, maxLength: 1000}
        details: {type: string, maxLength: 15000}
        level: {type: string, description: 'info, warning or critical, which is the default.'}
        labels: {type: object, additionalProperties: {type: string}}
        by: {type: string, description: Who raises the alert. It counts only without authentication.}
    RaisedAlert:
      type: object
      required: [topic, id, level, confirmed, receivers, reaches-somebody]
      properties:
        topic: {type: string}
        id: {type: string}
        level: {type: string}
        confirmed: {type: boolean}
        reaches-somebody: {type: boolean}
        receivers: {type: array, items: {$ref: '#/components/schemas/RouteReceiver'}}
    RouteReceiver:
      type: object
      required: [topic, handler, kind, notified, detail]
      properties:
        topic: {type: string}
        handler: {type: string}
        kind: {type: string}
        notified: {type: boolean}
        detail: {type: string, description: 'Why it is not notified, or the people of its schedule.'}
        matches: {type: boolean, description: 'Its conditions select the alert, even if it is not notified.'}
        broken: {type: boolean, description: 'It matches, but its service or schedule cannot notify anybody.'}
        receiver: {type: string, description: 'The setting receiver of the handler, if it has one.'}
    OpsgenieAlert:
      type: object
      required: [message]
      properties:
        message: {type: string}
        alias: {type: string}
        description: {type: string}
        priority: {type: string}
        responders: {type: array, items: {type: object}}
        details: {type: object}
        tags: {type: array, items: {type: string}}
        entity: {type: string}
        source: {type: string}
    OpsgenieResponse:
      type: object
      required: [took, requestId]
      properties:
        result: {type: string}
        message: {type: string, description: The reason of a refusal.}
        warning: {type: string, description: 'It names an unknown responder, or says that a ping does not count.'}
        took: {type: number}
        requestId: {type: string}
    Inhibition:
      type: object
      required: [source, target]
      properties:
        id: {type: string}
        source: {type: array, items: {type: string}, description: 'Matchers of the inhibiting alerts, such as severity="critical".'}
        target: {type: array, items: {type: string}, description: Matchers of the alerts that are held back.}
        equal: {type: array, items: {type: string}, description: Labels that must be equal in both.}
    InputSchema:
      type: object
      required: [truncated, databases]
      properties:
        subject-tags: {type: array, items: {type: string}, description: 'The tags that say what an alert is about, with the preferred one first.'}
        truncated: {type: boolean, description: 'More than 200,000 series match: tags and counts of series are those of the newest ones.'}
        databases:
          type: array
          items:
            type: object
            required: [name, policies]
            properties:
              name: {type: string}
              policies:
                type: array
                items:
                  type: object
                  required: [name, measurements]
                  properties:
                    name: {type: string}
                    measurements:
                      type: array
                      items: {$ref: '#/components/schemas/InputMeasurement'}
    InputMeasurement:
      type: object
      required: [name, series, points, from, to, fields, tags]
      properties:
        name: {type: string}
        series: {type: integer}
        points: {type: integer}
        from: {type: string, format: date-time, description: The time of the oldest point.}
        to: {type: string, format: date-time, description: The time of the newest point.}
        fields:
          type: array
          description: A field that came with several types is listed once for each.
          items:
            type: object
            required: [name, type]
            properties:
              name: {type: string}
              type: {type: string, enum: [float, integer, string, boolean]}
        tags:
          type: array
          items:
            type: object
            required: [name, count, values]
            properties:
              name: {type: string}
              count: {type: integer, description: The number of distinct values.}
              values:
                type: array
                description: The first 100 in byte order; the first 1,000 with the parameter measurement.
                items: {type: string}
    InfluxdbQueue:
      type: object
      required: [cluster, database, retention-policy, member, state, points]
      properties:
        cluster: {type: string, description: 'The name of the [[influxdb]] section.'}
        database: {type: string}
        retention-policy: {type: string}
        member: {type: string, description: The hostname of the member that has it.}
        state: {type: string, enum: [ok, behind, waiting, paused], description: 'waiting: for a database, a password or the like.'}
        status: {type: integer, description: 'HTTP status of the latest failed request; 0: there was no answer.'}
        error: {type: string, description: What that answer said.}
        points: {type: integer, description: That wait.}
        oldest: {type: string, description: 'When the oldest of them came; empty: none does.'}
        memory-bytes: {type: integer}
        disk-bytes: {type: integer}
        damaged-bytes: {type: integer, description: 'On disk; they could not be read.'}
        points-written: {type: integer}
        points-refused: {type: integer}
        points-dropped: {type: integer}
        points-set-aside: {type: integer, description: Refused ones that are kept.}
    Error:
      type: object
      required: [error]
      properties:
        error: {type: string}
    Link:
      type: object
      required: [rel, href]
      properties:
        rel: {type: string}
        href: {type: string}
    Dbrp:
      type: object
      required: [db, rp]
      properties:
        db: {type: string}
        rp: {type: string}
    Var:
      type: object
      required: [type]
      properties:
        type:
          type: string
          enum: [bool, int, float, duration, string, regex, lambda, star, list]
        value: {nullable: true}
        description: {type: string}
    TaskDefinition:
      type: object
      properties:
        id: {type: string}
        template-id: {type: string}
        type:
          type: string
          enum: [stream, batch, invalid]
        dbrps:
          type: array
          items: {$ref: '#/components/schemas/Dbrp'}
        script: {type: string}
        status:
          type: string
          enum: [enabled, disabled]
        vars:
          type: object
          nullable: true
          additionalProperties: {$ref: '#/components/schemas/Var'}
        reload:
          type: boolean
          description: 'PATCH only: an enabled task is started again with the change.'
        replace:
          type: boolean
          description: 'PATCH only: the body is the whole definition, so the template-id, vars and dbrps that it omits are removed.'
        note: {type: string, description: 'The reason for the change, for the versions.'}
        by: {type: string, description: 'Who changes it, for servers without users.'}
        if-version:
          type: integer
          description: 'PATCH only: the version that the change is based on. If there is a newer one, nothing changes.'
        file: {type: string, description: 'The file that defines the task, as `apply` and the load directory set it. An empty string removes the note.'}
        restore-version:
          type: integer
          description: 'PATCH only: the script, vars, dbrps and type of this version are used again, as a new version.'
    Version:
      type: object
      required: [version, time, user, program, note]
      properties:
        version: {type: integer}
        time: {type: string, format: date-time}
        user: {type: string, description: 'Who changed the task; empty: not known.'}
        program: {type: string, description: 'What it was changed with: console, kapacitor, the file of the load directory.'}
        note: {type: string}
    VersionWithRule:
      allOf:
      - {$ref: '#/components/schemas/Version'}
      - type: object
        required: [template-id, type, dbrps, script, vars]
        properties:
          template-id: {type: string}
          type: {type: string}
          dbrps:
            type: array
            items: {$ref: '#/components/schemas/Dbrp'}
          script: {type: string}
          vars:
            type: object
            additionalProperties: {$ref: '#/components/schemas/Var'}
    ScriptMistake:
      type: object
      description: Lines and columns count from 1, columns and lengths in UTF-16 code units.
      required: [message]
      properties:
        line: {type: integer, description: Missing when the place is not known.}
        column: {type: integer}
        length: {type: integer}
        message: {type: string}
        hint: {type: string}
        correction: {type: string, description: What is meant instead of the text at that place.}
    CheckedScript:
      type: object
      required: [errors]
      properties:
        lacks-vars: {type: boolean, description: The only error is that vars have no value.}
        errors:
          type: array
          items: {$ref: '#/components/schemas/ScriptMistake'}
        warnings:
          type: array
          description: What the server accepts, but will fail when the task runs.
          items: {$ref: '#/components/schemas/ScriptMistake'}
        values:
          type: array
          description: Vars with a number or a duration, and limits in conditions of alerts.
          items:
            type: object
            required: [label, type, text, line, column, length]
            properties:
              name: {type: string, description: Of the var.}
              level: {type: string, description: 'Of a limit: the method of the alert that has the condition.'}
              label: {type: string, description: 'The comment above the var, or the comparison with the limit.'}
              type: {type: string, enum: [int, float, duration]}
              text: {type: string}
              line: {type: integer}
              column: {type: integer}
              length: {type: integer}
        dbrps:
          type: array
          items: {$ref: '#/components/schemas/Dbrp'}
        type: {type: string, enum: [stream, batch, invalid]}
        alerts:
          type: array
          description: The alert nodes of a script without errors.
          items:
            type: object
            required: [topic, handlers]
            properties:
              topic: {type: string, description: Empty if it has none.}
              handlers: {type: integer, description: 'Number of its handlers in the script, and of global ones.'}
    Word:
      type: object
      required: [name, arguments, about]
      properties:
        name: {type: string}
        arguments: {type: string}
        about: {type: string}
        handlers: {type: boolean, description: The handlers are properties of this node as well.}
        properties:
          type: array
          items: {$ref: '#/components/schemas/Word'}
    Stats:
      type: object
      properties:
        task-stats: {type: object, additionalProperties: true}
        node-stats:
          type: object
          additionalProperties: {type: object, additionalProperties: true}
    Task:
      type: object
      required: [link, id]
      properties:
        link: {$ref: '#/components/schemas/Link'}
        id: {type: string}
        type:
          type: string
          enum: [stream, batch, invalid]
        template-id: {type: string}
        dbrps:
          type: array
          nullable: true
          items: {$ref: '#/components/schemas/Dbrp'}
        script: {type: string}
        vars:
          type: object
          nullable: true
          additionalProperties: {$ref: '#/components/schemas/Var'}
        dot: {type: string}
        status:
          type: string
          enum: [enabled, disabled]
        executing: {type: boolean}
        error: {type: string}
        stats: {$ref: '#/components/schemas/Stats'}
        created: {type: string, format: date-time}
        modified: {type: string, format: date-time}
        last-enabled: {type: string, format: date-time}
        activity: {$ref: '#/components/schemas/Activity'}
        cost:
          type: object
          nullable: true
          description: When it is asked for, or one of a list's fields; null when the task does not execute.
        warnings:
          type: array
          items: {type: string}
    TemplateDefinition:
      type: object
      properties:
        id: {type: string}
        type:
          type: string
          enum: [stream, batch, invalid]
        script: {type: string}
        replace:
          type: boolean
          description: 'PATCH only: the script is required and decides the type. It may drop its dbrp statements, and the tasks then keep their databases.'
        except-tasks:
          type: array
          items: {type: string}
          description: 'PATCH only: the IDs of tasks that keep their present script, because the client is about to replace or delete them.'
        note: {type: string, description: 'The reason for the change, for the versions of its tasks.'}
        by: {type: string, description: 'Who changes it, for servers without users.'}
    Template:
      type: object
      required: [link, id]
      properties:
        link: {$ref: '#/components/schemas/Link'}
        id: {type: string}
        type:
          type: string
          enum: [stream, batch, invalid]
        script: {type: string}
        vars:
          type: object
          nullable: true
          additionalProperties: {$ref: '#/components/schemas/Var'}
        dot: {type: string}
        error: {type: string}
        created: {type: string, format: date-time}
        modified: {type: string, format: date-time}
    Series:
      type: object
      required: [series]
      properties:
        series:
          type: array
          nullable: true
          items:
            type: object
            properties:
              name: {type: string}
              tags:
                type: object
                additionalProperties: {type: string}
              columns:
                type: array
                items: {type: string}
              values:
                type: array
                items:
                  type: array
                  items: {nullable: true}
    Recording:
      type: object
      required: [link, id]
      properties:
        link: {$ref: '#/components/schemas/Link'}
        id: {type: string}
        type:
          type: string
          enum: [stream, batch]
        size: {type: integer}
        date: {type: string, format: date-time}
        error: {type: string}
        status:
          type: string
          enum: [running, finished, failed]
        progress: {type: number}
    RecordStream:
      type: object
      required: [task, stop]
      properties:
        id: {type: string}
        task: {type: string}
        stop: {type: string, format: date-time}
    RecordBatch:
      type: object
      required: [task, start]
      properties:
        id: {type: string}
        task: {type: string}
        start: {type: string, format: date-time}
        stop: {type: string, format: date-time}
    RecordQuery:
      type: object
      required: [query]
      properties:
        id: {type: string}
        type:
          type: string
          enum: [stream, batch]
        query: {type: string}
        cluster: {type: string}
    ReplayRecording:
      type: object
      required: [task, recording]
      properties:
        id: {type: string}
        task: {type: string}
        recording: {type: string}
        recording-time: {type: boolean}
        clock:
          type: string
          enum: [fast, real]
    ReplayBatch:
      type: object
      required: [task, start]
      properties:
        id: {type: string}
        task: {type: string}
        start: {type: string, format: date-time}
        stop: {type: string, format: date-time}
        recording-time: {type: boolean}
        clock:
          type: string
          enum: [fast, real]
    BacktestRequest:
      type: object
      description: A script or a task is required. A script with a task has the databases of the task.
      properties:
        script: {type: string}
        name: {type: string, description: 'Of the script in the result. Without a task, here or in compare, the rule runs under this name, less .tick.'}
        task: {type: string}
        vars: {type: object, description: 'As in the definition of a task; they replace those of the task. A script without them has those of the task in compare.'}
        dbrps:
          type: array
          items: {$ref: '#/components/schemas/Dbrp'}
        compare:
          description: 'The ID of a task, or an object with name, script and vars.'
        values: {type: string, description: 'Other values of a var: warn=78,80. Without it some around the first limit; none.'}
        long: {type: string, description: 'From which duration on an alert counts as a long one; 5m.'}
        from: {type: string, format: date-time, description: A day before the end without it.}
        to: {type: string, format: date-time, description: Now without it.}
        influxdb: {type: string, description: The name of the InfluxDB; the default one without it.}
        refresh: {type: boolean, description: 'Read the data from InfluxDB again, not from the cache.'}
        list: {type: boolean, description: List the notifications of the rule in the result.}
        curve: {description: 'true: the result has the values that the rule compares with its limits. The group of an alert: only its values.'}
        handlers:
          type: array
          description: 'Unsaved handlers of the kind oncall, each with its topic, which count beside the saved ones.'
          items: {type: object}
    DefinitionFiles:
      type: object
      description: The names of files by folder and by ID.
      example: {people: {ann: people/ann.yaml}}
      additionalProperties: {type: object, additionalProperties: {type: string, maxLength: 512}}

    OwnContact:
      type: object
      required: [medium, to]
      properties:
        medium: {type: string, enum: [sms, call, mail]}
        to: {type: string, description: 'A phone number of at most 64 bytes, or up to 8 mail addresses of 254 bytes with commas between them.'}
        after: {type: string, maxLength: 32, description: 'The delay, such as 5m, or an empty text for none. If it is missing, the delay stays.'}

    BacktestLine:
      type: object
      properties:
        error: {type: string}
        cause: {type: string, enum: [no-points, fails-for-each-point], description: 'Accompanies the error if the range has no points, or if the rule cannot be evaluated.'}
        progress:
          type: object
          properties:
            done: {type: number, description: From 0 to 1.}
            points: {type: integer}
        result: {$ref: '#/components/schemas/BacktestResult'}
    BacktestResult:
      type: object
      required: [from, to, points, source, long, rules, alerts, left-out]
      properties:
        from: {type: string, format: date-time}
        data-from: {type: string, format: date-time, description: 'The first point, if it is much later than from.'}
        shortened-from: {type: string, format: date-time, description: 'The beginning that was asked for, if the range was too long.'}
        to: {type: string, format: date-time}
        points: {type: integer}
        source: {type: string}
        long: {type: string}
        rules:
          type: array
          description: 'The rule, then the one that it is compared with.'
          items:
            type: object
            required: [name, notifications, handlers, events, alerts, long, errors]
            properties:
              name: {type: string}
              notifications: {type: integer}
              handlers: {type: object, additionalProperties: {type: integer}, description: 'Notifications by handler, also of those that get none.'}
              events: {type: integer}
              alerts: {type: integer}
              long: {type: integer}
              errors: {type: integer}
              error: {type: string, description: The first one.}
        notifications:
          type: array
          description: 'With list: the first 10,000 events that reach a handler, before a handler combines them into messages.'
          items:
            type: object
            required: [handler, id, time, level, message, duration]
            properties:
              handler: {type: string}
              id: {type: string}
              time: {type: string, format: date-time}
              level: {type: string}
              message: {type: string}
              duration: {type: string}
        found-again:
          type: array
          description: 'How many of the alerts that the server raised in that time the saved rule has in the backtest, and how many it raised.'
          items: {type: integer}
        lost: {type: integer, description: 'Alerts of the other rule that this one does not raise, or at a lower level.'}
        long-lost: {type: integer}
        longest-lost: {type: string}
        new: {type: integer}
        long-new: {type: integer}
        longest-new: {type: string}
        alerts:
          type: array
          description: 'Lost ones, then those of the rule; 5000 at most.'
          items:
            type: object
            required: [id, group, rule, level, message, begin, duration, notifications]
            properties:
              id: {type: string}
              group: {type: string}
              rule: {type: string}
              change: {type: string, enum: [lost, new]}
              level: {type: string, enum: [INFO, WARNING, CRITICAL]}
              message: {type: string}
              begin: {type: string, format: date-time}
              duration: {type: string}
              open: {type: boolean}
              notifications: {type: integer}
        curve:
          type: object
          description: On request, if a condition of the rule reads a field with numbers.
          required: [field, step, limits, values]
          properties:
            field: {type: string}
            step: {type: integer, description: Seconds that an item of values covers.}
            limits:
              type: array
              description: The numbers that the field is compared with.
              items:
                type: object
                required: [value, line]
                properties:
                  value: {type: number}
                  line: {type: integer, description: Of the comparison.}
            values:
              type: array
              description: 'At most 600 steps with values: the time in seconds since 1970, the lowest value, the mean and the highest value.'
              items: {type: array, items: {type: number}, minItems: 4, maxItems: 4}
        var: {type: string}
        values:
          type: array
          items:
            type: object
            required: [value, notifications, alerts, long, lost, long-lost, longest-lost]
            properties:
              value: {}
              present: {type: boolean, description: The script has this value.}
              notifications: {type: integer}
              alerts: {type: integer}
              long: {type: integer}
              lost: {type: integer}
              long-lost: {type: integer}
              longest-lost: {type: string}
        left-out:
          type: array
          items:
            type: object
            required: [line, node, why]
            properties:
              line: {type: integer, description: 'Of the script; 0 if the remark is about something else.'}
              node: {type: string, description: 'The node, or the subject: range, from, oncall, silences.'}
              why: {type: string}
    ReplayQuery:
      type: object
      required: [task, query]
      properties:
        id: {type: string}
        task: {type: string}
        query: {type: string}
        cluster: {type: string}
        recording-time: {type: boolean}
        clock:
          type: string
          enum: [fast, real]
    Replay:
      type: object
      required: [link, id]
      properties:
        link: {$ref: '#/components/schemas/Link'}
        id: {type: string}
        recording: {type: string}
        task: {type: string}
        recording-time: {type: boolean}
        clock:
          type: string
          enum: [fast, real]
        date: {type: string, format: date-time}
        error: {type: string}
        status:
          type: string
          enum: [running, finished, failed]
        progress: {type: number}
        stats: {$ref: '#/components/schemas/Stats'}
    Topic:
      type: object
      required: [link, id, level, collected, events-link, handlers-link]
      properties:
        link: {$ref: '#/components/schemas/Link'}
        id: {type: string}
        level:
          type: string
          enum: [OK, INFO, WARNING, CRITICAL]
        collected: {type: integer}
        events-link: {$ref: '#/components/schemas/Link'}
        handlers-link: {$ref: '#/components/schemas/Link'}
    Event:
      type: object
      required: [link, id, state]
      properties:
        link: {$ref: '#/components/schemas/Link'}
        id: {type: string}
        state:
          type: object
          required: [message, details, time, duration, level]
          properties:
            message: {type: string}
            details: {type: string}
            time: {type: string, format: date-time}
            duration: {type: string}
            level:
              type: string
              enum: [OK, INFO, WARNING, CRITICAL]
    HandlerOption:
      type: object
      required: [name, type, about, secret, needed]
      properties:
        name: {type: string}
        type: {type: string, enum: [string, number, bool, duration, list, map], description: 'A duration of a handler is a number of nanoseconds.'}
        about: {type: string}
        secret: {type: boolean, description: The API does not return its value.}
        needed: {type: boolean, description: An enabled section must have it.}
    HandlerKind:
      type: object
      required: [kind, about, testable, more-options, options]
      properties:
        kind: {type: string}
        about: {type: string}
        gone: {type: string, description: A warning that the service has ended.}
        testable: {type: boolean, description: It can send a test message.}
        more-options: {type: boolean, description: 'It also has options that are not listed, such as lists of objects.'}
        options:
          type: array
          items: {$ref: '#/components/schemas/HandlerOption'}
        service:
          type: object
          description: Its section of the configuration.
          required: [section, options]
          properties:
            section: {type: string}
            key: {type: string, description: 'Of a section with several elements: the key that has the name of each.'}
            named-by: {type: string, description: The option of the handler that selects the element.}
            options:
              type: array
              items: {$ref: '#/components/schemas/HandlerOption'}
    HandlerDefinition:
      type: object
      required: [id, kind]
      properties:
        acknowledgements: {type: boolean}
        threads: {type: boolean}
        always-end: {type: boolean}
        fallback: {type: boolean, description: It gets only alerts that no other handler of the topic matches.}
        id: {type: string}
        kind: {type: string}
        match: {type: string, description: 'The terms of a filter, such as team=db level=critical, or a lambda over the event.'}
        options: {type: object, nullable: true}
        group: {$ref: '#/components/schemas/HandlerGroup'}
        receiver: {type: string, description: The name that templates and webhooks get in place of the ID.}
        title: {type: string, description: A template with Alertmanager's data.}
        text: {type: string, description: A template with Alertmanager's data.}
    HandlerGroup:
      type: object
      description: One message for all alerts with equal labels. Requests may also have durations like "30s".
      properties:
        by: {type: array, items: {type: string}, description: 'Names of labels, or only "..." for all.'}
        wait: {type: integer, description: Nanoseconds before the first message.}
        interval: {type: integer, description: Nanoseconds between messages.}
    Handler:
      type: object
      required: [link, id, kind, options, match]
      properties:
        link: {$ref: '#/components/schemas/Link'}
        id: {type: string}
        kind: {type: string}
        options: {type: object, nullable: true}
        match: {type: string}
        acknowledgements: {type: boolean}
        threads: {type: boolean}
        always-end: {type: boolean}
        fallback: {type: boolean}
        group: {$ref: '#/components/schemas/HandlerGroup'}
        receiver: {type: string, description: The name that templates and webhooks get in place of the ID.}
        title: {type: string, description: A template with Alertmanager's data.}
        text: {type: string, description: A template with Alertmanager's data.}
    JsonPatch:
      type: array
      items:
        type: object
        required: [op, path]
        properties:
          op:
            type: string
            enum: [add, remove, replace, move, copy, test]
          path: {type: string}
          from: {type: string}
          value: {nullable: true}
    SilenceDefinition:
      type: object
      properties:
        filter: {type: string, description: As in the list of alerts. It is stored as matchers.}
        id: {type: string}
        topic: {type: string}
        event: {type: string}
        tags:
          type: object
          additionalProperties: {type: string}
        levels:
          type: array
          items:
            type: string
            enum: [OK, INFO, WARNING, CRITICAL]
        comment: {type: string}
        created: {type: string, format: date-time}
        expires: {type: string, format: date-time}
        duration: {type: string, description: Instead of expires.}
        up-to: {type: string, enum: [INFO, WARNING, CRITICAL], description: 'Instead of levels: the highest of them.'}
        author: {type: string}
        matchers:
          type: array
          items:
            type: object
            required: [name, value]
            properties:
              name: {type: string}
              value: {type: string}
              isRegex: {type: boolean}
              isEqual: {type: boolean}
              isTerm: {type: boolean, description: 'It comes from a filter, so team also matches the team to which an alert is addressed, alertname its task, and severity its tag.'}
        starts: {type: string, format: date-time}
        windows:
          type: array
          description: It holds only then. to that is not after from is of the next day.
          items:
            type: object
            properties:
              days: {type: string, example: mon-fri}
              from: {type: string, example: '22:00'}
              to: {type: string, example: '06:00'}
        zone: {type: string, description: 'Of the windows; UTC without it.', example: Europe/Berlin}
        until: {type: string, enum: [ok], description: 'It is about the alerts that are open now, each until it is OK.'}
        kind: {type: string, enum: [on-it], description: A user has taken these alerts.}
        alerts:
          type: array
          items:
            type: object
            required: [topic, event]
            properties:
              topic: {type: string}
              event: {type: string}
              level: {type: string, enum: [INFO, WARNING, CRITICAL], description: The highest that is silent.}
              seen: {type: string, format: date-time, description: 'The latest change of the alert that the author knew of; by default created. With until, an alert that began later is not silent.'}
              confirmed: {type: string, format: date-time, description: When the author has last repeated the acknowledgement of an open-ended alert.}
              incident: {type: boolean, description: Alerts that join the incident of this one are acknowledged too.}
              incident-filter: {type: string, description: 'Instead of incident: only joining alerts that pass this filter are acknowledged.'}
              sent-to: {type: string, description: 'Limits incident to the alerts of one contact (ann/ntfy) or handler (TOPIC:HANDLER).'}
              notify: {type: boolean, description: 'The alert was handed over to the author, who is notified of it.'}
              handed-by: {type: string, description: 'Who has handed the alert over. It is then neither acknowledged nor silent.'}
    SilencePreview:
      type: object
      required: [hits, events, loud, loud-events, others]
      properties:
        hits: {type: integer}
        events:
          type: array
          description: Open alerts that it would keep silent, at most 200.
          items: {$ref: '#/components/schemas/Alert'}
        loud: {type: integer}
        loud-events:
          type: array
          description: Those that only their level keeps out.
          items: {$ref: '#/components/schemas/Alert'}
        others: {type: integer, description: Open alerts that it is not about.}
        missed:
          type: object
          description: Present if the alerts of enabled tasks lack a tag that the silence requires.
          required: [tags, tasks, hosts]
          properties:
            tags: {type: array, items: {type: string}}
            tasks: {type: array, items: {type: string}}
            hosts: {type: array, items: {type: string}, description: The hosts that have the tags in all their series.}
            silence: {type: object, description: 'The conditions of a second silence that names these tasks and hosts, for up to 500 of each.'}
        kept-back:
          type: object
          description: Notifications of the last 24 hours that it would have kept back.
          required: [count, levels, half-hours, alerts]
          properties:
            from: {type: string, format: date-time}
            count: {type: integer}
            levels: {$ref: '#/components/schemas/ByLevel'}
            half-hours:
              type: array
              items: {type: integer}
            alerts:
              type: array
              items:
                type: object
                required: [topic, id, message, count]
                properties:
                  topic: {type: string}
                  id: {type: string}
                  name: {type: string}
                  message: {type: string}
                  count: {type: integer}
    AlertName:
      type: object
      required: [topic, id]
      properties:
        topic: {type: string}
        id: {type: string}
    AlertCommand:
      type: object
      properties:
        alerts:
          type: array
          items: {$ref: '#/components/schemas/AlertName'}
        incident: {type: string, description: 'The ID of an incident. With alerts: only those of it.'}
        fold: {type: string, description: 'The key of a folded row. With alerts: only those of it.'}
        filter: {type: string, description: 'With incident or fold: the filter of the list that shows the row, as GET /alerts/events has it.'}
        state: {type: string, description: 'With incident or fold: the states that the row shows.'}
        level: {type: string, description: 'With incident or fold: the levels that the list shows.'}
        taken-by: {type: string, description: 'Only what this person has acknowledged.'}
        last-opened: {type: string, format: date-time, description: 'With incident or fold: leaves out the alerts that opened later.'}
        by: {type: string, description: 'Who ends the alerts, if the request has no user.'}
    EndCommand:
      type: object
      properties:
        alerts:
          type: array
          items: {$ref: '#/components/schemas/AlertName'}
        incident: {type: string, description: 'The ID of an incident. With alerts: only those of it.'}
        fold: {type: string, description: 'The key of a folded row. With alerts: only those of it.'}
        filter: {type: string, description: 'With incident or fold: the filter of the list that shows the row, as GET /alerts/events has it.'}
        state: {type: string, description: 'With incident or fold: the states that the row shows.'}
        level: {type: string, description: 'With incident or fold: the levels that the list shows.'}
        taken-by: {type: string, description: 'Only what this person has acknowledged.'}
        last-opened: {type: string, format: date-time, description: 'With incident or fold: leaves out the alerts that opened later.'}
        no-data: {type: boolean, description: 'All alerts without data that match alerts, filter, state and level. There may be none.'}
        by: {type: string, description: 'Who ends the alerts, if the request has no user.'}
    EndRaisedCommand:
      type: object
      properties:
        alerts:
          type: array
          items: {$ref: '#/components/schemas/AlertName'}
        incident: {type: string, description: 'The ID of an incident. With alerts: only those of it.'}
        fold: {type: string, description: 'The key of a folded row. With alerts: only those of it.'}
        filter: {type: string, description: 'With incident or fold: the filter of the list that shows the row, as GET /alerts/events has it.'}
        state: {type: string, description: 'With incident or fold: the states that the row shows.'}
        level: {type: string, description: 'With incident or fold: the levels that the list shows.'}
        taken-by: {type: string, description: 'Only what this person has acknowledged.'}
        last-opened: {type: string, format: date-time, description: 'With incident or fold: leaves out the alerts that opened later.'}
        by: {type: string, description: 'Who ends the alerts, if the request has no user.'}
    Escalations:
      type: array
      description: One for each schedule that the alert goes to. Several alerts have one for each step that they are at.
      items:
        type: object
        required: [schedule, round, step, paused, next]
        properties:
          schedule: {type: string}
          round: {type: integer, description: 'From 1; 0: none has begun.'}
          step: {type: integer, description: 'The present one, from 1.'}
          paused: {type: boolean, description: 'The alert is acknowledged, silenced or inhibited, or the handler is outside its hours.'}
          can-escalate: {type: boolean, description: POST /alerts/escalate would take a further step.}
          next:
            type: array
            description: The steps that are still to come in this round.
            items:
              type: object
              required: [step, people, time]
              properties:
                step: {type: integer}
                people: {type: array, items: {type: string}}
                time: {type: string, format: date-time}
    AlertCount:
      type: object
      required: [alerts]
      properties:
        alerts: {type: integer, description: Number of alerts.}
    AlertIdentity:
      type: object
      required: [origin, name]
      properties:
        origin: {type: string, enum: [task, rule-file, prometheus, opsgenie, heartbeat, page]}
        rule: {type: string, description: 'The task or the label alertname. Absent if that label only names the route by which the alert arrived.'}
        subject:
          type: object
          description: 'What the alert is about: the first tag of [alert] subject-tags that it has.'
          required: [tag, value]
          properties:
            tag: {type: string}
            value: {type: string}
        device-tag: {type: string, description: 'Another tag that is needed to name one thing to retire, such as url beside the host that polls it.'}
        name: {type: string, description: 'For people, as in "DiskFull on web1". Several alerts can have one name.'}
    Alert:
      type: object
      required: [topic, id, state, level, count, message]
      properties:
        identity: {$ref: '#/components/schemas/AlertIdentity'}
        topic: {type: string, description: The main one.}
        topics:
          type: array
          items: {type: string}
        id: {type: string}
        task: {type: string}
        node: {type: string}
        state: {type: string, enum: [free, taken, ended, silenced]}
        level: {type: string, enum: [OK, INFO, WARNING, CRITICAL]}
        previous: {type: string, enum: [OK, INFO, WARNING, CRITICAL]}
        was: {type: string, enum: [INFO, WARNING, CRITICAL], description: The highest level of one that ended.}
        name: {type: string, description: The measurement.}
        message: {type: string}
        title: {type: string, description: 'Replaces a generated ID for people, as in "serverB is down". Pages of more than 200 rows have no title, summary or advice.'}
        summary: {type: string, description: 'Replaces a default message for people, as in "used is 97".'}
        condition: {type: string, description: 'The limits that go with the summary, as in "alerts if used is more than 90".'}
        advice: {type: string, description: What to do about a problem of the server.}
        details: {type: string, description: Of a single alert.}
        details-format: {type: string, enum: [text, html], description: 'The description of a Prometheus alert is text, and the details of a script are HTML.'}
        tags:
          type: object
          additionalProperties: {type: string}
        fields: {type: object}
        open-since: {type: string, format: date-time}
        level-since: {type: string, format: date-time}
        no-data-since: {type: string, format: date-time, description: When the data of the open alert stopped. Absent while they arrive.}
        cell:
          type: object
          description: The cell that has forwarded the alert, with the URL of its console.
          required: [number]
          properties: {number: {type: string}, url: {type: string}}
        last-repeated: {type: string, format: date-time, description: When its sender last repeated an alert that does not expire.}
        handover:
          type: object
          description: A handover that nobody has acknowledged yet.
          required: [to, by, since]
          properties:
            to: {type: string}
            by: {type: string}
            since: {type: string, format: date-time}
            note: {type: string}
        ended: {type: string, format: date-time}
        expired: {type: boolean, description: The alert has ended only because its sender has stopped repeating it.}
        origin: {type: string, enum: [page, opsgenie, heartbeat], description: Where an alert that never expires comes from. A page was raised by hand.}
        time: {type: string, format: date-time}
        told:
          type: array
          description: What became of the first notifications at this level.
          items:
            type: object
            required: [handler, result]
            properties:
              handler: {type: string}
              handler-name: {type: string, description: 'For people: the handler, or a contact as in "call to ann".'}
              kind: {type: string}
              topic: {type: string}
              result: {type: string, enum: [sent, retrying, given-up]}
              time: {type: string, format: date-time}
        by:
          type: object
          description: The user who has taken the alert.
          required: [name, since]
          properties:
            name: {type: string}
            since: {type: string, format: date-time}
            note: {type: string}
            silence: {type: string}
            until: {type: string, format: date-time, description: When the acknowledgement expires.}
            up-to: {type: string, description: The level at which it was taken.}
        inhibited: {type: boolean, description: 'Only if true: another alert inhibits this one. Its state is silenced, unless it is taken.'}
        escalation: {$ref: '#/components/schemas/Escalations'}
        silenced-by:
          type: array
          items: {type: string}
        count: {type: integer, description: 'Alerts in the row; the texts are those of the first.'}
        incident:
          type: object
          description: With fold=incident.
          required: [id, name, begun, alerts, times, open, acknowledged, silenced, open-level]
          properties:
            open: {type: integer, description: The open alerts of the row. These are only those that the query selects.}
            ended-alerts: {type: integer, description: 'The alerts of the whole incident that have ended, whatever the query selects.'}
            acknowledged: {type: integer, description: The open alerts that are acknowledged.}
            silenced: {type: integer, description: 'The open alerts that are silenced or inhibited, and not acknowledged.'}
            open-level: {type: string, enum: [OK, INFO, WARNING, CRITICAL], description: The highest level of the open alerts. Silenced ones count only if there are no others.}
            last-opened: {type: string, format: date-time, description: When the latest of the counted alerts opened.}
            id: {type: string}
            name: {type: string}
            begun: {type: string, format: date-time}
            alerts: {type: integer}
            times: {type: integer, description: How often the alert that came back most often began.}
        fold:
          type: object
          description: Of a folded row.
          required: [key, tag, value, of, values]
          properties:
            key: {type: string}
            tag: {type: string}
            value: {type: string}
            of: {type: string, description: The tag that differs most.}
            values: {type: integer}
            last: {type: string, format: date-time}
            shared:
              type: array
              items:
                type: object
                required: [tag, value, count]
                properties:
                  tag: {type: string}
                  value: {type: string}
                  count: {type: integer}
    Silence:
      type: object
      required: [id, created]
      properties:
        id: {type: string}
        topic: {type: string}
        event: {type: string}
        tags:
          type: object
          additionalProperties: {type: string}
        levels:
          type: array
          items:
            type: string
            enum: [OK, INFO, WARNING, CRITICAL]
        comment: {type: string}
        created: {type: string, format: date-time}
        expires: {type: string, format: date-time}
        hits: {type: integer, description: 'With the parameter hits: open alerts that it is about.'}
        state: {type: string, enum: [holds, pending, ended], description: With the parameter hits.}
        terms: {type: array, items: {type: string}, description: 'With the parameter limit: its patterns and matchers as people type them, such as host=db-*.'}
        alert-names: {type: array, items: {type: string}, description: 'With the parameter limit: the names of up to three open alerts that it selects by their IDs.'}
        author: {type: string}
        matchers:
          type: array
          items:
            type: object
            required: [name, value]
            properties:
              name: {type: string}
              value: {type: string}
              isRegex: {type: boolean}
              isEqual: {type: boolean}
              isTerm: {type: boolean, description: 'It comes from a filter, so team also matches the team to which an alert is addressed, alertname its task, and severity its tag.'}
        starts: {type: string, format: date-time}
        windows:
          type: array
          description: It holds only then. to that is not after from is of the next day.
          items:
            type: object
            required: [from, to]
            properties:
              days: {type: string, example: mon-fri}
              from: {type: string, example: '22:00'}
              to: {type: string, example: '06:00'}
        zone: {type: string, description: 'Of the windows; UTC without it.', example: Europe/Berlin}
        until: {type: string, enum: [ok], description: 'It is about the alerts that are open now, each until it is OK.'}
        kind: {type: string, enum: [on-it], description: A user has taken these alerts.}
        alerts:
          type: array
          items:
            type: object
            required: [topic, event]
            properties:
              topic: {type: string}
              event: {type: string}
              level: {type: string, enum: [INFO, WARNING, CRITICAL], description: The highest that is silent.}
              seen: {type: string, format: date-time, description: 'The latest change of the alert that the author knew of; by default created. With until, an alert that began later is not silent.'}
              confirmed: {type: string, format: date-time, description: When the author has last repeated the acknowledgement of an open-ended alert.}
              incident: {type: boolean, description: Alerts that join the incident of this one are acknowledged too.}
              incident-filter: {type: string, description: 'Instead of incident: only joining alerts that pass this filter are acknowledged.'}
              sent-to: {type: string, description: 'Limits incident to the alerts of one contact (ann/ntfy) or handler (TOPIC:HANDLER).'}
              notify: {type: boolean, description: 'The alert was handed over to the author, who is notified of it.'}
              handed-by: {type: string, description: 'Who has handed the alert over. It is then neither acknowledged nor silent.'}
    ByLevel:
      type: object
      description: Numbers of alerts. In a member's figures, its open alerts without silences.
      required: [CRITICAL, WARNING, INFO]
      properties:
        CRITICAL: {type: integer}
        WARNING: {type: integer}
        INFO: {type: integer}
    Figures:
      type: object
      properties:
        points-per-second: {type: number}
        points-per-second-hour:
          type: array
          items: {type: integer}
          description: In each half minute of the last hour, the oldest first; the last one is not over.
        points: {type: integer}
        series: {type: integer}
        tasks: {type: integer, description: Number of enabled tasks.}
        stream-tasks: {type: integer, description: Number of enabled stream tasks.}
        tasks-executing: {type: integer}
        topics: {type: integer}
        topics-delivering: {type: integer, description: Those whose events this member delivers.}
        waiting-for:
          type: array
          items: {type: string}
          description: The first three handlers with pending deliveries.
        deliveries-waiting: {type: integer}
        cpu: {type: number, description: 'Processors in use: 1.5 means one and a half.'}
        memory-bytes: {type: integer}
        uptime: {type: string}
        last-point: {type: string, format: date-time, description: Time of the latest data.}
    Activity:
      type: object
      nullable: true
      description: Of a task, only as one of a list's fields; null when the task does not run.
      required: [points-per-second, series, errors, cpu-ns]
      properties:
        points: {type: integer, description: That its sources took.}
        points-per-second: {type: number}
        series: {type: integer}
        errors: {type: integer}
        bytes: {type: integer}
        cpu-ns: {type: integer}
        alert-nodes: {type: integer}
        alerts: {type: integer, description: 'Changes of its alerts to another level than OK, since ever.'}
        last-alert: {type: string, format: date-time}
        failing: {type: string, description: The node at which all points fail.}
    TaskActivity:
      type: object
      required: [id, type, status, executing, open, week, activity]
      properties:
        id: {type: string}
        type: {type: string, enum: [stream, batch]}
        status: {type: string, enum: [enabled, disabled]}
        executing: {type: boolean, description: 'Here or at another member.'}
        error: {type: string}
        modified: {type: string, format: date-time}
        last-enabled: {type: string, format: date-time}
        open: {$ref: '#/components/schemas/ByLevel'}
        week:
          type: object
          description: The last seven days, in UTC.
          required: [alerts, ended, brief, messages, days]
          properties:
            alerts: {type: integer}
            ended: {type: integer}
            brief: {type: integer, description: Those that were over within five minutes.}
            messages: {type: integer, description: 'Notifications to people, also through services such as PagerDuty. One about several alerts counts once.'}
            days: {type: array, items: {type: integer}, description: 'Alerts of each day, today at the end.'}
        activity: {$ref: '#/components/schemas/Activity'}
        trouble:
          type: object
          required: [kind, text, cannot-alert]
          properties:
            kind: {type: string, enum: [does-not-run, all-fail, no-data, noisy, never-alerted]}
            text: {type: string}
            cannot-alert: {type: boolean}
    Delivery:
      type: object
      required: [topic, handler, event, state, level, time, since]
      properties:
        topic: {type: string}
        handler: {type: string}
        handler-name: {type: string, description: 'For people: the handler, or a contact as in "call to ann".'}
        event: {type: string}
        event-name: {type: string, description: The name of the alert. Both names are absent from the list without parameters.}
        level:
          type: string
          enum: [OK, INFO, WARNING, CRITICAL]
        time: {type: string, format: date-time}
        state:
          type: string
          enum: [waiting, running, retrying, sent, given-up]
        since:
          type: string
          format: date-time
          description: When the event came.
        attempts:
          type: integer
          description: Those that have failed. An ended delivery with 0 is a later receipt of the service, such as that nobody answered a call.
        error:
          type: string
          description: What the endpoint said last.
        kind: {type: string}
        message: {type: string}
        ended: {type: string, format: date-time}
        duration: {type: string, description: Of the last attempt.}
        status: {type: integer, description: Of the HTTP answer.}
        answer: {type: string, description: 'Its first 1,000 bytes.'}
        member: {type: string}
        dead-letter: {type: integer, description: What it became.}
        to:
          type: string
          description: With body=true, method and URL of a request, without user, query and keys.
        body:
          type: string
          description: With body=true, the first 4,000 bytes of the notification, without secrets. Not returned to users with read access only.
        body-bytes: {type: integer, description: 'Of all of it, where it was cut.'}
    HandlerState:
      type: object
      required: [topic, handler, state, kind]
      properties:
        topic: {type: string}
        handler: {type: string}
        kind: {type: string}
        state: {type: string, enum: [failing, slow, works, idle]}
        fault: {type: string, description: Why the handler cannot work. Its state is then failing.}
        failing-since: {type: string, format: date-time}
        waiting: {type: integer}
        last:
          type: object
          description: The latest attempt.
          required: [time]
          properties:
            time: {type: string, format: date-time}
            duration: {type: string}
            status: {type: integer}
            answer: {type: string}
            error: {type: string}
        day:
          type: object
          description: In the last 24 hours.
          required: [sent, given-up]
          properties:
            sent: {type: integer}
            given-up: {type: integer}
            hours:
              type: array
              description: 'Of each hour, the present one at the end: how many were sent, and how many given up.'
              items: {type: array, items: {type: integer}, minItems: 2, maxItems: 2}
    Incident:
      type: object
      required: [id, name, level, state, begun, alerts, open, acknowledged, silenced, open-level, times, by]
      properties:
        id: {type: string}
        name: {type: string, example: 'ping, silent: 22 of 24 hosts in ams'}
        title: {type: string, description: 'Replaces the name for people if the only alert is a problem of the server, as in "serverB is down".'}
        level: {type: string, enum: [INFO, WARNING, CRITICAL], description: The highest of its alerts.}
        state: {type: string, enum: [free, taken, silenced, ended]}
        begun: {type: string, format: date-time}
        ended: {type: string, format: date-time}
        alerts: {type: integer}
        open: {type: integer}
        acknowledged: {type: integer, description: The open alerts that are acknowledged.}
        silenced: {type: integer, description: 'The open alerts that are silenced or inhibited, and not acknowledged.'}
        open-level: {type: string, enum: [OK, INFO, WARNING, CRITICAL], description: The highest level of the open alerts. Silenced ones count only if there are no others.}
        last-opened: {type: string, format: date-time, description: When the latest of the counted alerts opened.}
        times: {type: integer, description: How often the alert that came back most often began.}
        by:
          type: array
          description: The users who acknowledged alerts.
          items:
            type: object
            required: [name, since, count]
            properties:
              count: {type: integer, description: The open alerts that this user has acknowledged.}
              name: {type: string}
              since: {type: string, format: date-time}
              note: {type: string}
        messages: {type: integer, description: 'In a report, or for a single incident: messages to people.'}
        pages: {type: integer, description: 'Likewise: messages about open alerts to contacts, phones and paging services.'}
        failed: {type: integer, description: 'Likewise: notifications that were given up.'}
    AlertChange:
      type: object
      required: [time, topic, id, level, previous]
      properties:
        identity: {$ref: '#/components/schemas/AlertIdentity'}
        time: {type: string, format: date-time}
        topic: {type: string}
        id: {type: string}
        task: {type: string}
        level: {type: string, enum: [OK, INFO, WARNING, CRITICAL]}
        previous: {type: string, enum: [OK, INFO, WARNING, CRITICAL]}
        message: {type: string}
        tags:
          type: object
          additionalProperties: {type: string}
        fields: {type: object}
        silenced: {type: boolean}
        open-for: {type: string, description: 'At the end: how long it was open.'}
        was: {type: string, enum: [OK, INFO, WARNING, CRITICAL], description: 'At the end: the highest level.'}
        by:
          type: object
          description: 'At the end of an acknowledgement: the user.'
          properties:
            name: {type: string}
            note: {type: string}
    Missing:
      type: array
      description: Members that did not answer; what only they know is not here.
      items:
        type: object
        required: [member, error]
        properties:
          member: {type: string}
          error: {type: string}
    PageEffect:
      type: object
      required: [message, count, alerts]
      properties:
        message: {type: string, description: 'What happens to the alerts, and why.'}
        blocks-apply: {type: boolean, description: 'They lose their last person or incident service, although their rules stay.'}
        count: {type: integer}
        alerts:
          type: array
          description: At most 100 of them.
          items:
            type: object
            required: [id, level]
            properties:
              id: {type: string}
              level: {type: string}
    Hint:
      type: object
      description: A suspicion about a valid definition.
      required: [kind, id, severity, check, message]
      properties:
        kind: {type: string}
        id: {type: string}
        severity: {type: string, enum: [hint]}
        check: {type: string, description: 'That of a finding, or no-data, no-series, types, groups, limits, intervals, cells or failed.'}
        message: {type: string}
        line: {type: integer}
        character: {type: integer}
        tag: {type: string, description: Of dropped-tag.}
    Token:
      type: object
      required: [name, user, admin, permissions, created, expired]
      properties:
        name: {type: string}
        user: {type: string, description: '`(site)` for a token of the site.'}
        created-by: {type: string, description: 'The maker of a token of the site, by whom the parameter `user` also finds it.'}
        admin: {type: boolean}
        permissions: {type: array, items: {type: string}}
        created: {type: string, format: date-time}
        replaced: {type: string, format: date-time, description: 'This is an old secret, which was replaced at this time.'}
        expires: {type: string, format: date-time, description: It is missing if the token does not expire.}
        expired: {type: boolean}
        last-used: {type: string, format: date-time, description: The latest request with it that this member has received since its start.}
        token: {type: string, description: The secret. Only a new or rotated token has it.}
    Me:
      type: object
      required: [authentication, signed-in, login, may-change, may-respond, may-read]
      properties:
        authentication: {type: boolean, description: 'false: the caller is the owner of a site without an admin, and needs no login.'}
        has-admin: {type: boolean}
        signed-in: {type: boolean}
        name: {type: string}
        admin: {type: boolean}
        may-change: {type: boolean}
        may-respond: {type: boolean}
        may-read: {type: boolean}
        login: {type: string, enum: ['', password, session, token, proxy]}
        rights:
          type: array
          items: {type: string, enum: [api, respond_api, read_api, post_alerts, config_api, write_points, exec_api, file_api, backup]}
        server:
          type: object
          required: [id, name, version]
          properties:
            id: {type: string}
            cluster: {type: string}
            name: {type: string}
            version: {type: string}
    ExplainedNode:
      type: object
      required: [node, kind, parents, in, out, dropped, errors, groups, bytes, cpu_ns]
      properties:
        node: {type: string, example: window2}
        kind: {type: string}
        parents: {type: array, items: {type: string}}
        emits: {type: string, enum: [points, batches]}
        line: {type: integer, description: Of the script, where the node is made.}
        character: {type: integer}
        values:
          type: object
          description: 'Where it is asked why an alert came, or did not: numbers in what the node had passed on by then.'
          additionalProperties: {type: number}
        points: {type: integer, description: Likewise of how many points the batch was that it had passed on.}
        ranges:
          type: object
          description: 'Likewise between what the fields of a batch were: the lowest and the highest value.'
          additionalProperties: {type: array, items: {type: number}, minItems: 2, maxItems: 2}
        in: {type: integer, description: 'Points, or whole batches.'}
        out: {type: integer}
        dropped:
          type: array
          items: {type: object, required: [count, why], properties: {count: {type: integer}, why: {type: string}}}
        late:
          type: array
          description: Points that came out of order and were not dropped.
          items: {type: object, required: [count, why], properties: {count: {type: integer}, why: {type: string}}}
        holds: {type: string, nullable: true, description: What it waits for.}
        errors:
          type: array
          items: {type: object, required: [count, error], properties: {count: {type: integer}, error: {type: string}}}
        groups: {type: integer}
        bytes: {type: integer}
        cpu_ns: {type: integer}
        counters: {type: object}
        edges:
          type: array
          items: {type: object, required: [to, processed], properties: {to: {type: string}, processed: {type: integer}}}
    Why:
      type: object
      description: Samples of what was judged are kept for two hours.
      required: [node, event]
      properties:
        node: {type: string}
        event: {type: string}
        at: {type: string, format: date-time}
        level: {type: string, enum: [OK, INFO, WARNING, CRITICAL]}
        last-data: {type: string, format: date-time, description: When data of the requested event last arrived at the task.}
        sentence: {type: string, example: 'used was 84: WARNING needs more than 85'}
        values: {type: object, description: Fields that the conditions read.}
        tags:
          type: object
          additionalProperties: {type: string}
        conditions:
          type: array
          items:
            type: object
            required: [level, text]
            properties:
              level: {type: string, enum: [OK, INFO, WARNING, CRITICAL]}
              text: {type: string}
              holds: {type: boolean}
              operands: {type: array, items: {type: object, required: [text], properties: {text: {type: string}, value: {nullable: true}}}}
              nearest:
                type: object
                description: The comparison that it hangs on.
                required: [text, value, op, limit, short]
                properties:
                  text: {type: string}
                  value: {type: number}
                  op: {type: string, enum: [<, <=, '>', '>=']}
                  limit: {type: number}
                  short: {type: number, description: How far it is from holding.}
        limits:
          type: array
          items:
            type: object
            required: [level, op, value]
            properties:
              level: {type: string, enum: [OK, INFO, WARNING, CRITICAL]}
              op: {type: string, enum: [<, <=, '>', '>=']}
              value: {type: number}
        series:
          type: object
          description: 'The field or expression that decides the level, also through stateDuration or stateCount: milliseconds, values and levels (0 OK to 3 CRITICAL).'
          required: [field, from, times, values]
          properties:
            field: {type: string}
            from: {type: string, format: date-time}
            times: {type: array, items: {type: integer}}
            values: {type: array, items: {type: number, nullable: true}}
            levels: {type: array, items: {type: integer}}
            came:
              type: object
              description: 'What was passed on before it was worked on, at the same times.'
              required: [node, field]
              properties:
                node: {type: string}
                field: {type: string}
                values: {type: array, items: {type: number, nullable: true}}
                lowest: {type: array, description: 'Of batches, in place of values.', items: {type: number, nullable: true}}
                highest: {type: array, items: {type: number, nullable: true}}
        events:
          type: array
          description: IDs of other series.
          items: {type: string}
    DeadLetter:
      type: object
      required: [id, time]
      properties:
        id: {type: integer}
        time: {type: string, format: date-time, description: When the notification was given up.}
        event-time: {type: string, format: date-time, description: The time of the event's data.}
        topic: {type: string}
        handler: {type: string}
        event: {type: string}
        level:
          type: string
          enum: [OK, INFO, WARNING, CRITICAL]
        error: {type: string}
        replaying: {type: boolean}
    ConfigSection:
      type: object
      required: [link, elements]
      properties:
        link: {$ref: '#/components/schemas/Link'}
        elements:
          type: array
          items: {$ref: '#/components/schemas/ConfigElement'}
    ConfigElement:
      type: object
      required: [link, options, redacted]
      properties:
        link: {$ref: '#/components/schemas/Link'}
        options: {type: object}
        redacted:
          type: array
          nullable: true
          items: {type: string}
          description: Options that are secrets.
        overridden:
          type: array
          items: {type: string}
          description: Options that were set through this API. Present only with the parameter overridden.
    ConfigUpdate:
      type: object
      properties:
        set: {type: object}
        delete:
          type: array
          nullable: true
          items: {type: string}
        add: {type: object}
        remove:
          type: array
          nullable: true
          items: {type: string}
    ServiceTest:
      type: object
      required: [link, name, options]
      properties:
        link: {$ref: '#/components/schemas/Link'}
        name: {type: string}
        options: {type: object}
    UserDefinition:
      type: object
      properties:
        name: {type: string}
        password: {type: string}
        type:
          type: string
          enum: [normal, admin]
        permissions:
          type: array
          items:
            type: string
            enum: [none, api, exec_api, file_api, respond_api, read_api, post_alerts, config_api, write_points, backup, all]
    UserChange:
      type: object
      properties:
        password: {type: string}
        type:
          type: string
          enum: [normal, admin]
        permissions:
          type: array
          items:
            type: string
            enum: [none, api, exec_api, file_api, respond_api, read_api, post_alerts, config_api, write_points, backup, all]
    User:
      type: object
      required: [link, name]
      properties:
        link: {$ref: '#/components/schemas/Link'}
        name: {type: string}
        type:
          type: string
          enum: [normal, admin]
        permissions:
          type: array
          items:
            type: string
            enum: [none, api, exec_api, file_api, respond_api, read_api, post_alerts, config_api, write_points, backup, all]
    Vars:
      type: object
      required: [cluster_id, server_id, host, product, version, num_tasks, num_enabled_tasks, num_subscriptions, kapacitor,
        memstats]
      properties:
        cluster_id: {type: string}
        server_id: {type: string}
        host: {type: string}
        product: {type: string}
        version: {type: string}
        platform: {type: string}
        num_tasks: {type: integer}
        num_enabled_tasks: {type: integer}
        num_subscriptions: {type: integer}
        cmdline:
          type: array
          items: {type: string}
        memstats: {type: object}
        kapacitor:
          type: object
          additionalProperties:
            type: object
            required: [name, tags, values]
            properties:
              name: {type: string}
              tags:
                type: object
                additionalProperties: {type: string}
              values:
                type: object
                properties:
                  avg_exec_time_ns: {type: string, description: 'A duration, "28.5µs".'}
                additionalProperties: {type: number}
    Cluster:
      type: object
      required: [link, state, cluster-id, local-member-id, members]
      properties:
        link: {$ref: '#/components/schemas/Link'}
        state:
          type: string
          enum: [initialized, uninitialized]
        cluster-id: {type: string}
        local-member-id: {type: string}
        members:
          type: array
          items: {$ref: '#/components/schemas/Member'}
        observers:
          type: array
          description: What gossips with the cluster and is no member.
          items:
            type: object
            required: [name, gossip-address, status]
            properties:
              name: {type: string}
              gossip-address: {type: string}
              status: {$ref: '#/components/schemas/MemberStatus'}
    MemberStatus:
      type: string
      enum: [alive, suspect, failed, leaving, left]
    Health:
      type: object
      required: [status]
      properties:
        name: {type: string}
        message: {type: string}
        status:
          type: string
          enum: [pass, fail, ready, not ready]
        version: {type: string}
        rpc-port: {type: integer, description: By which the member is added to a cluster.}
    ClusterStatus:
      type: object
      required: [health, state, cluster-id, local-member-id, members, problems]
      properties:
        link: {$ref: '#/components/schemas/Link'}
        health:
          type: string
          enum: [ok, degraded]
        state:
          type: string
          enum: [initialized, uninitialized]
        cluster-id: {type: string}
        local-member-id: {type: string}
        rpc-security:
          type: string
          enum: [keys, ca, none]
        gossip-security:
          type: string
          enum: [cluster, configured, none]
        gossip-key-stage:
          type: string
          enum: [steady, install, use]
        gossip-health: {type: integer, description: '0: this member keeps up with its probes.'}
        definitions: {type: integer}
        definitions-unstored: {type: integer}
        events-pending: {type: integer, description: Unfinished alert events at this member.}
        refuses-writes: {type: string, description: 'Why, if this member does.'}
        certificates:
          type: array
          description: The certificates that this member uses.
          items:
            type: object
            required: [key, file, expires]
            properties:
              key: {type: string, description: 'The configuration key, such as rpc.tls-cert.'}
              file: {type: string}
              expires: {type: string, format: date-time}
        warnings:
          type: array
          description: Not faults, but may hide one.
          items: {type: string}
        members:
          type: array
          items:
            type: object
            properties:
              id: {type: string}
              rpc-address: {type: string}
              api-address: {type: string}
              status: {$ref: '#/components/schemas/MemberStatus'}
              linked: {type: boolean, description: There is an RPC connection to it.}
              definitions-behind: {type: integer, description: Changes that it is not known to have.}
              version: {type: string, description: Of its program; empty until it has connected to this member.}
              protocol: {type: integer, description: 'The latest supported version of the protocol between members; 0: unknown.'}
        handlers:
          type: array
          description: Handlers, at any member, whose deliveries are stuck.
          items:
            type: object
            properties:
              topic: {type: string}
              handler: {type: string}
              waiting: {type: integer, description: Alerts.}
              since: {type: string, format: date-time}
              error: {type: string, description: Of the latest attempt.}
              member: {type: string, description: API address of the member that delivers.}
        problems:
          type: array
          description: What to look at, a sentence each.
          items: {type: string}
        problem-list:
          type: array
          description: The entries of `problems` and `warnings`, with their details.
          items:
            type: object
            required: [severity, text, members]
            properties:
              name: {type: string, description: 'The kind, such as MemberDown.'}
              subject: {type: string}
              severity: {type: string, enum: [warning, error, critical]}
              since: {type: string, format: date-time}
              text: {type: string}
              advice: {type: string, description: What to do.}
              members: {type: array, items: {type: string}, description: API addresses of those that report it.}
    ShiftChange:
      type: object
      required: [ids, text]
      properties:
        ids: {type: array, items: {type: string}, description: The IDs of the overrides.}
        text: {type: string, description: 'Who takes over from whom, and when.'}
        told:
          type: array
          items:
            type: object
            required: [person, contact]
            properties:
              person: {type: string}
              contact: {type: string, description: 'The contact that has accepted the message, or an empty text.'}
    Removal:
      type: object
      required: [schedules, predecessors, logins, tokens, site-tokens, heartbeats, alerts, alert-count, files, needs-successor, needs-admin]
      properties:
        schedules:
          type: array
          items:
            type: object
            required: [id, zone, shifts]
            properties:
              id: {type: string}
              zone: {type: string}
              shifts:
                type: array
                description: The person's next three shifts within 90 days.
                items: {type: object, required: [from, to], properties: {from: {type: string, format: date-time}, to: {type: string, format: date-time}}}
        predecessors: {type: array, items: {type: string}, description: The removed people whose pages the person gets.}
        logins: {type: array, items: {type: string}, description: 'This and the next two lists are empty, except for admins.'}
        tokens: {type: array, items: {type: string}}
        site-tokens: {type: array, items: {type: string}, description: The person has created them. They stay valid.}
        heartbeats: {type: array, items: {type: string}}
        alerts: {type: array, items: {type: string}, description: 'The messages of up to 20 open alerts that the person has taken, or that page only this person.'}
        alert-count: {type: integer}
        files: {type: array, items: {type: string}, description: The files from which the person and these schedules come.}
        needs-successor: {type: boolean}
        needs-admin: {type: boolean}
    WhoIsOnCall:
      type: object
      required: [on-call, next]
      properties:
        on-call: {type: array, items: {type: string}}
        next: {type: array, items: {type: string}}
        until: {type: string, format: date-time, description: When the next shift begins.}
    MemberRef:
      type: object
      required: [id]
      properties:
        id: {type: string}
        api-address: {type: string}
    TopicOwners:
      type: object
      properties:
        topics:
          type: array
          items:
            type: object
            properties:
              topic: {type: string}
              owners:
                type: array
                items: {$ref: '#/components/schemas/MemberRef'}
    TaskMembers:
      type: object
      properties:
        tasks:
          type: array
          items:
            type: object
            properties:
              task: {type: string}
              members:
                type: array
                items: {$ref: '#/components/schemas/MemberRef'}
    GossipKey:
      type: object
      properties:
        cluster-id: {type: string}
        gossip-address: {type: string}
        gossip-security: {type: string}
        stage: {type: string}
        keys:
          type: array
          description: Base64; the first one seals, all open.
          items: {type: string}
    Member:
      type: object
      required: [id, status]
      properties:
        id: {type: string}
        gossip-address: {type: string}
        rpc-address: {type: string}
        api-address: {type: string}
        roles: {type: string}
        fingerprint: {type: string}
        status: {$ref: '#/components/schemas/MemberStatus'}
