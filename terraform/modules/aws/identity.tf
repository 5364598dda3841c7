# What a cluster keeps from its first apply.

locals {
  identity = { name = var.name, region = local.region, vpc = local.own_vpc ? var.vpc_cidr : var.existing_vpc.id }

  settings = merge(
    # Consumers that set client.rack read in their own zone, where traffic is free.
    { "replica.selector.class" = "org.apache.kafka.common.replica.RackAwareReplicaSelector" },
    terraform_data.identity.triggers_replace,
    var.settings,
  )
}

# Remembers the inputs whose change would replace the bucket or every broker, and fails such a plan.
resource "terraform_data" "identity" {
  input = local.identity

  # The settings of a new cluster. Changes are ignored, so an existing cluster keeps those that
  # it began with, or none, when it takes a newer module.
  triggers_replace = {
    "log.remote.storage.compacted.enable" = "true"
  }

  lifecycle {
    ignore_changes = [input, triggers_replace]

    postcondition {
      condition     = self.input == local.identity
      error_message = "A cluster cannot change its name, region or VPC. Restore ${jsonencode(self.input)}, or create a second cluster."
    }
  }
}
