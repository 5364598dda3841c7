# A running cluster refuses a new voter that its own list of voters lacks.
resource "terraform_data" "first_voter_count" {
  input = length(module.machines.voters)

  lifecycle {
    ignore_changes = [input]

    postcondition {
      condition     = var.voter_count != null || self.input == length(module.machines.voters)
      error_message = "This would change the voters. Apply the new number of brokers with voter_count = ${self.input} first. Then run strandline cluster add-voter for each new voter, change voter_count, apply again and run roll.sh."
    }
  }
}

# prevent_destroy cannot depend on an input. This resource depends on all others
# instead, so a destroy begins here and fails before it has removed anything.
# resize.sh counts the brokers by it.
resource "terraform_data" "protection" {
  for_each = local.brokers
  input    = var.deletion_protection

  # Only the removal of the whole cluster includes broker 1. The messages must suit any shell without quotes.
  provisioner "local-exec" {
    when = destroy
    command = !self.input ? "exit 0" : format("echo %s && exit 1", (
      each.key == "1"
      ? "The cluster is protected. To delete it with all its records, apply deletion_protection=false first."
      : "Broker ${each.key} is protected. To lower broker_count, run resize.sh, which drains the brokers that leave. Without a drain, you lose the records that only those brokers hold, and no snapshot is kept."
    ))
  }

  depends_on = [
    aws_ec2_instance_connect_endpoint.ssh,
    aws_lb_listener.bootstrap,
    aws_lb_target_group_attachment.broker,
    aws_s3_bucket_lifecycle_configuration.tier,
    aws_s3_bucket_policy.tier,
    aws_s3_bucket_server_side_encryption_configuration.tier,
    aws_volume_attachment.data,
    aws_vpc_security_group_ingress_rule.network,
    terraform_data.first_voter_count,
    terraform_data.identity,
    terraform_data.s3_urls_changed,
  ]
}
