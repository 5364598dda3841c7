# Three brokers in three zones of a new VPC. The cluster survives the loss of a zone.

provider "aws" {
  region = var.region
}

module "strandline" {
  source = "../../modules/aws"

  zones         = [for letter in var.zone_letters : "${var.region}${letter}"]
  broker_count  = var.broker_count
  instance_type = var.instance_type
  load_balancer = var.load_balancer

  schema_registry = var.schema_registry
  settings        = var.settings

  binary              = { url = var.binary_url, sha256 = var.binary_sha256 }
  ssh_endpoint        = var.ssh_endpoint
  deletion_protection = var.deletion_protection

  security_url = var.security_url
  insecure     = var.insecure
  convert_to   = var.convert_to
}
