# A broker is a volume and a name. Both outlive its instance.

data "aws_ec2_instance_type" "broker" {
  instance_type = var.instance_type

  lifecycle {
    postcondition {
      condition     = self.hypervisor != "xen"
      error_message = "${var.instance_type} does not attach volumes by NVMe. Choose a Nitro type, such as t4g.small or m7g.large."
    }
  }
}

data "aws_ec2_instance_type_offerings" "broker" {
  location_type = "availability-zone"

  filter {
    name   = "instance-type"
    values = [var.instance_type]
  }
}

data "aws_ssm_parameter" "ami" {
  name = "/aws/service/ami-amazon-linux-latest/al2023-ami-kernel-default-${local.architecture}"
}

# Only a secured cluster has this port. The names keep the look in the plan, before any rule changes.
data "aws_security_groups" "with_certificate_port" {
  filter {
    name   = "group-name"
    values = ["${var.name}-brokers"]
  }
  filter {
    name   = "ip-permission.from-port"
    values = [local.certificate_port]
  }
}

locals {
  # A state of release 0.15 does not record whether the cluster has logins.
  keeps_older_choice   = !contains(keys(terraform_data.identity.input), "secure_by_default") && var.convert_to == null
  has_certificate_port = length(data.aws_security_groups.with_certificate_port.ids) > 0

  architecture = contains(data.aws_ec2_instance_type.broker.supported_architectures, "arm64") ? "arm64" : "x86_64"
  ami_id       = coalesce(var.ami_id, nonsensitive(data.aws_ssm_parameter.ami.value))

  # The install script grows the file system to the volume's size. The last line makes a
  # broker outdated when that size changes.
  user_data = { for id, script in module.machines.install_scripts : id => "${script}# ${var.volume.size_gib} GiB\n" }

  secure_line = "\nsecurity_port='${local.certificate_port}'\n"
  replace_all = "A conversion stops the cluster. Apply it with -replace for the instances of all brokers, as docs/terraform.md shows."
}

resource "aws_ebs_volume" "data" {
  for_each = local.brokers

  availability_zone = each.value.zone
  type              = "gp3"
  size              = var.volume.size_gib
  iops              = var.volume.iops
  throughput        = var.volume.throughput_mibps
  encrypted         = true
  kms_key_id        = var.volume_kms_key_arn
  final_snapshot    = var.deletion_protection
  tags              = local.broker_tags[each.key]

  # The deletion waits for the final snapshot, which can take hours. The default is 10 minutes.
  timeouts {
    delete = "24h"
  }

  lifecycle {
    # A broker gets its new volume first, so it is not down during that snapshot.
    create_before_destroy = true

    # A change to any of these would replace the volume with an empty one.
    ignore_changes = [availability_zone, kms_key_id, snapshot_id]

    # A volume ties its broker to the zone, so the check comes before the volume exists.
    precondition {
      condition     = contains(data.aws_ec2_instance_type_offerings.broker.locations, each.value.zone)
      error_message = "${each.value.zone} does not offer ${var.instance_type}. Choose another type, or zones among: ${join(", ", sort(data.aws_ec2_instance_type_offerings.broker.locations))}."
    }

    postcondition {
      condition     = self.availability_zone == each.value.zone
      error_message = "Broker ${each.key} has its data in ${self.availability_zone} and cannot move to ${each.value.zone}. Restore the list of zones or subnets. It can grow only while no zone has two brokers. For a lost zone, see docs/terraform.md."
    }
  }
}

# replace_triggered_by ignores a resource that is created or imported, as a volume is after
# its loss. This copy of the id is updated then.
resource "terraform_data" "volume_id" {
  for_each = local.brokers
  input    = aws_ebs_volume.data[each.key].id
}

resource "aws_route53_record" "broker" {
  for_each = local.brokers

  zone_id = aws_route53_zone.this.zone_id
  name    = each.value.host
  type    = "A"
  ttl     = 10
  records = [aws_instance.broker[each.key].private_ip]
}

resource "aws_instance" "broker" {
  for_each = local.brokers

  ami                  = local.ami_id
  instance_type        = var.instance_type
  iam_instance_profile = aws_iam_instance_profile.broker.name
  user_data            = local.user_data[each.key]
  tags                 = local.broker_tags[each.key]

  subnet_id              = local.subnet_ids[each.value.zone_index]
  vpc_security_group_ids = [aws_security_group.this["brokers"].id]

  metadata_options {
    http_endpoint               = "enabled"
    http_tokens                 = "required"
    http_put_response_hop_limit = 1
  }

  root_block_device {
    volume_type = "gp3"
    volume_size = 16
    encrypted   = true
    kms_key_id  = var.volume_kms_key_arn
    tags        = local.tags
  }

  lifecycle {
    # Terraform would apply these to all brokers at once. They take effect when
    # one instance is replaced, by roll.sh or with -replace.
    ignore_changes = [ami, instance_type, user_data, root_block_device, subnet_id]

    # The user data names the volume. A state from release 0.8 has no copy of the id yet.
    replace_triggered_by = [aws_ebs_volume.data[each.key].id, terraform_data.volume_id[each.key]]

    precondition {
      condition     = !can(regex("(darwin|${local.architecture == "arm64" ? "amd64|x86_64" : "arm64|aarch64"})[^/]*$", var.binary.url))
      error_message = "${var.instance_type} needs the binary for Linux on ${local.architecture}, but binary.url names another build."
    }
    precondition {
      condition     = length(base64encode(local.user_data[each.key])) * 3 / 4 <= 16384
      error_message = "The user data exceeds EC2's limit of 16 KB. Shorten settings or binary.url."
    }

    # These two hold even if no instance is left to tell how an older cluster has run. The second is
    # a postcondition so that it does not hide the message below that names the lost security_url.
    precondition {
      condition     = !local.keeps_older_choice || local.has_certificate_port || !local.secure
      error_message = "This cluster runs without logins. To keep that, add: insecure = true\nTo secure it, see convert_to in docs/terraform.md."
    }
    postcondition {
      condition     = !local.keeps_older_choice || !local.has_certificate_port || var.security_url != null
      error_message = "This cluster runs with logins. Restore its security_url, or the convert_to that secured it, and remove any insecure = true."
    }

    # An instance keeps its first user data, which tells how the cluster runs even in a state of
    # release 0.15. A conversion passes only by replacing every instance. Without the brackets around
    # self, a refusal would print the whole script, and any secret among that release's settings.
    postcondition {
      condition     = !local.secure || strcontains((self).user_data, local.secure_line)
      error_message = var.convert_to != null ? local.replace_all : "Broker ${each.key} runs without logins. To keep that, add: insecure = true\nTo secure the cluster, see convert_to in docs/terraform.md."
    }
    postcondition {
      condition     = local.secure || !strcontains((self).user_data, local.secure_line)
      error_message = var.convert_to != null ? local.replace_all : "Broker ${each.key} runs with logins, and this plan would open it to everybody. Remove insecure = true, and keep any security_url.\nTo open the cluster, see convert_to in docs/terraform.md."
    }
    postcondition {
      condition     = !local.makes_keys || !strcontains((self).user_data, "\nsecurity_url='s3:")
      error_message = "Broker ${each.key} has keys of your own. Add: security_url = \"${try(nonsensitive(sensitive(regex("security_url='(.*)/node-", (self).user_data)[0])), "")}\""
    }
  }

  # The first boot needs these.
  depends_on = [
    aws_iam_role_policy.binary,
    aws_iam_role_policy.keys,
    aws_iam_role_policy.security,
    aws_iam_role_policy.tier,
    aws_route_table_association.private,
    aws_s3_bucket_policy.keys,
    aws_s3_bucket_server_side_encryption_configuration.keys,
    aws_s3_bucket_versioning.keys,
    aws_vpc_endpoint.s3,
    aws_vpc_security_group_egress_rule.any,
    aws_vpc_security_group_egress_rule.group,
    aws_vpc_security_group_egress_rule.s3,
    aws_vpc_security_group_ingress_rule.group,
  ]
}

resource "aws_volume_attachment" "data" {
  for_each = local.brokers

  device_name = "/dev/sdf"
  instance_id = aws_instance.broker[each.key].id
  volume_id   = aws_ebs_volume.data[each.key].id

  # The shutdown lets the broker hand its partitions over, and unmounts the volume.
  stop_instance_before_detaching = true

  # A broker starts once it has its volume. All names must exist by then, because
  # resolvers cache a missing one for minutes.
  depends_on = [aws_route53_record.broker]
}
