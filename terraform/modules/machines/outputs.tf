output "install_scripts" {
  description = "A script per node id that installs and starts the broker. Run it as root, or pass it to cloud-init as user data if the image or an earlier part writes /etc/strandline/environment."
  value       = local.scripts

  depends_on = [terraform_data.first_security]
}

output "server_properties" {
  description = "The text of /etc/strandline/server.properties, by node id."
  value       = local.properties
}

output "systemd_unit" {
  description = "The text of strandline.service, as in the packages."
  value       = local.unit
}

output "store_policy" {
  description = "The least rights for the brokers' user in the store, as JSON, or null with store.url."
  value       = local.s3 ? module.policy.json : null
}

output "voters" {
  description = "Ids of the nodes that vote on the metadata."
  value       = local.voters
}

output "bootstrap_servers" {
  description = "The value of bootstrap.servers for clients."
  value       = join(",", [for id in local.ids : "${var.nodes[id].host}:${var.ports.client}"])
}

output "admin_urls" {
  description = "The URL of health checks and metrics, by node id."
  value       = { for id, node in var.nodes : id => "${local.admin_scheme}://${node.host}:${var.ports.admin}" }
}

output "schema_registry_url" {
  description = "The clients' schema.registry.url, or null without schema_registry."
  value       = var.schema_registry ? join(",", [for id in local.ids : "${local.admin_scheme}://${var.nodes[id].host}:8081"]) : null
}
