output "bootstrap_servers" {
  description = "The value of bootstrap.servers for clients."
  value       = module.strandline.bootstrap_servers
}

output "fetch_admin_files" {
  description = "The command that writes the administrator's files to the folder security."
  value       = module.strandline.fetch_admin_files
}

output "bucket" {
  description = "The bucket that holds the tier."
  value       = module.strandline.bucket
}

output "tables" {
  description = "The table writer's warehouse and IAM policy, if main.tf sets tables_prefix."
  value       = module.strandline.tables
}

output "admin_urls" {
  description = "The URL of health checks and metrics, by node id."
  value       = module.strandline.admin_urls
}

output "brokers" {
  description = "Name, address, zone, instance and volume, by node id."
  value       = module.strandline.brokers
}

output "outdated_brokers" {
  description = "The brokers that roll.sh would replace."
  value       = module.strandline.outdated_brokers
}

output "client_security_group_id" {
  description = "Add this security group to the machines that may use the cluster."
  value       = module.strandline.client_security_group_id
}

output "network" {
  description = "Ids of the VPC and its parts."
  value       = module.strandline.network
}
