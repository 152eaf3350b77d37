# prometheus.yml, with the login that docker-compose.secure.yml provides.
global:
  scrape_interval: 10s
  evaluation_interval: 10s

rule_files: [../helm/naru/alerts.yml]

scrape_configs:
  - job_name: naru
    scheme: https
    tls_config: { ca_file: /security/ca.pem }
    basic_auth: { username: naru-prometheus, password_file: /security/password }
    static_configs:
      - targets: [broker-1:9392, broker-2:9392, broker-3:9392]

  # A service that is not running has no DNS name, so it does not count as down.
  - job_name: naru-services
    dns_sd_configs:
      - { type: A, names: [console], port: 8080 }
      - { type: A, names: [registry], port: 8081 }
      - { type: A, names: [rest], port: 8082 }
      - { type: A, names: [connect], port: 8083 }
      - { type: A, names: [mirror], port: 8084 }
      - { type: A, names: [sql], port: 8088 }
    relabel_configs:
      - { source_labels: [__meta_dns_name], target_label: instance }
