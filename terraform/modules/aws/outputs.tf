output "bootstrap_servers" {
  description = "The value of bootstrap.servers for clients: the load balancer, or else all brokers."
  value       = var.load_balancer ? "${aws_lb.bootstrap[0].dns_name}:${local.ports.client}" : module.machines.bootstrap_servers
}

output "fetch_admin_files" {
  description = "The command that writes the administrator's files to the folder security. Null with security_url or insecure."
  value       = local.makes_keys ? "strandline security fetch s3://${aws_s3_bucket.keys.bucket} --region ${local.region}" : null
}

output "bucket" {
  description = "Name of the bucket that holds the tier."
  value       = aws_s3_bucket.tier.bucket
}

output "tables" {
  description = "The table writer's --warehouse, and the policy to attach to its role. The policy can list the tier, but not read or change it. Null without tables_prefix."
  value = var.tables_prefix == null ? null : {
    warehouse  = "s3://${aws_s3_bucket.tier.bucket}/${var.tables_prefix}"
    policy_arn = aws_iam_policy.tables[0].arn
  }
}

output "schema_registry_url" {
  description = "The clients' schema.registry.url, or null without schema_registry."
  value       = module.machines.schema_registry_url
}

output "admin_urls" {
  description = "The URL of health checks and metrics, by node id."
  value       = module.machines.admin_urls
}

output "brokers" {
  description = "Name, address, zone, instance and volume, by node id."
  value = {
    for id, broker in local.brokers : id => {
      host        = broker.host
      address     = aws_instance.broker[id].private_ip
      zone        = broker.zone
      instance_id = aws_instance.broker[id].id
      volume_id   = aws_ebs_volume.data[id].id
    }
  }
}

output "outdated_brokers" {
  description = "Ids of the brokers that run with an earlier image, instance type, subnet, binary, configuration, security_url or volume size. roll.sh replaces them."
  value       = local.outdated_brokers
}

output "client_security_group_id" {
  description = "Add this security group to the machines that may use the cluster."
  value       = aws_security_group.this["clients"].id
}

output "network" {
  description = "Ids for placing clients, peering the VPC, sharing the brokers' names and adding rules."
  value = {
    vpc_id                   = local.vpc_id
    subnet_ids               = local.subnet_ids
    route_table_id           = one(aws_route_table.private[*].id)
    dns_zone_id              = aws_route53_zone.this.zone_id
    broker_security_group_id = aws_security_group.this["brokers"].id
  }
}

output "role_name" {
  description = "The brokers' IAM role, for attaching further policies."
  value       = aws_iam_role.broker.name
}
