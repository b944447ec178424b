# The Prometheus of compose.yaml. It only stores samples, because Kapacitor evaluates the rules.
global:
  scrape_interval: 15s
scrape_configs:
  - job_name: node
    static_configs: [{targets: ["node-exporter:9100"]}]
