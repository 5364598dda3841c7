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
  input = merge(local.identity, { secure_by_default = true })

  # A new cluster needs no settings here. Changes are ignored, so an existing cluster keeps those
  # that it began with when it takes a newer module.
  triggers_replace = {}

  lifecycle {
    ignore_changes = [input, triggers_replace]

    postcondition {
      condition     = alltrue([for key, value in local.identity : self.input[key] == value])
      error_message = "A cluster cannot change its name, region or VPC. Restore ${jsonencode({ for key in keys(local.identity) : key => self.input[key] })}, or create a second cluster."
    }
  }
}
