# A Strandline cluster in private subnets. docs/terraform.md explains its use.

data "aws_region" "current" {}

data "aws_partition" "current" {}

locals {
  region  = data.aws_region.current.region
  domain  = "${var.name}.internal"
  ports   = { client = 9092, controller = 9093, admin = 9644 }
  prefix  = "tier"
  secure  = !var.insecure
  tags    = merge(var.tags, { Name = var.name, "strandline:cluster" = var.name })
  brokers = module.layout.brokers

  # The listener for nodes and for clients with a certificate, in a secured cluster.
  certificate_port = 9094
  client_ports     = concat([local.ports.client], local.secure ? [local.certificate_port] : [], var.schema_registry ? [8081] : [])

  broker_tags = { for id in keys(local.brokers) : id => merge(local.tags, { Name = "${var.name}-${id}", "strandline:node" = id }) }
}

module "layout" {
  source = "../layout"

  zones        = local.zones
  broker_count = var.broker_count
  domain       = local.domain
  subnets      = [for s in local.subnets : { zone = s.availability_zone, cidr = s.cidr_block }]
}

module "machines" {
  source = "../machines"

  nodes = {
    for id, broker in local.brokers : id => {
      host = broker.host
      rack = broker.zone
      # NVMe disks are numbered in any order, but their serial is the volume's id.
      # The install script waits without a limit for a disk with such a name.
      data_device = "/dev/disk/by-id/nvme-Amazon_Elastic_Block_Store_${replace(aws_ebs_volume.data[id].id, "-", "")}"
    }
  }
  voter_count = var.voter_count
  binary      = var.binary
  ports       = local.ports
  security    = local.secure ? { url = var.security_url, shared = local.shared_keys, port = local.certificate_port } : null
  insecure    = var.insecure
  convert_to  = var.convert_to
  store       = { bucket = aws_s3_bucket.tier.bucket, prefix = local.prefix, region = local.region }

  schema_registry = var.schema_registry

  # A client's address gives its zone, so bucket topics need no setting in the clients.
  settings = merge({ "client.zone.networks" = module.layout.zone_networks }, local.settings)
}
