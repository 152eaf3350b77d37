apiVersion: 1
providers:
  - name: naru
    options: { path: /etc/grafana/dashboards }
