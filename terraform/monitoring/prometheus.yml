global:
  scrape_interval: 15s
  evaluation_interval: 15s

rule_files:
  - alerts.yml

scrape_configs:
  # Use one job for each cluster: dashboards and alerts tell clusters apart by the job.
  - job_name: strandline
    static_configs:
      # List the admin listener of every node once. These are those of `make cluster`.
      - targets: ["localhost:9644", "localhost:9645", "localhost:9646"]
    # For a secured cluster, with the folder of `strandline security init --client prometheus`:
    # scheme: https
    # tls_config: {ca_file: prometheus/ca.pem, cert_file: prometheus/client.pem, key_file: prometheus/client.pem}

  # For `strandline table run --metrics`. Keep the job's name, which StrandlineTableWriterDown uses.
  # - job_name: strandline-table
  #   static_configs:
  #     - targets: ["localhost:9650"]

# To be notified, name your Alertmanager:
# alerting:
#   alertmanagers:
#     - static_configs:
#         - targets: ["alertmanager:9093"]
