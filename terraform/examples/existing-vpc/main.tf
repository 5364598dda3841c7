# One broker in each of your private subnets, with a load balancer for bootstrap.

provider "aws" {
  region = var.region
}

data "aws_subnets" "all" {
  filter {
    name   = "vpc-id"
    values = [var.vpc_id]
  }
}

module "strandline" {
  source = "../../modules/aws"

  existing_vpc = {
    id                          = var.vpc_id
    subnet_ids                  = var.subnet_ids
    s3_endpoint_route_table_ids = var.s3_endpoint_route_table_ids
  }
  client_cidrs      = var.client_cidrs
  client_subnet_ids = data.aws_subnets.all.ids
  load_balancer     = true

  binary              = { url = var.binary_url, sha256 = var.binary_sha256 }
  ssh_endpoint        = var.ssh_endpoint
  deletion_protection = var.deletion_protection

  security_url = var.security_url
  insecure     = var.insecure
  convert_to   = var.convert_to
}
