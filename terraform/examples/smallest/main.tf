# One small broker in a new VPC, for trying things out. It has no replicas.

provider "aws" {
  region = var.region
}

module "strandline" {
  source = "../../modules/aws"

  zones         = ["${var.region}a"]
  instance_type = "t4g.small"
  volume        = { size_gib = 20 }

  binary              = { url = var.binary_url, sha256 = var.binary_sha256 }
  ssh_endpoint        = var.ssh_endpoint
  deletion_protection = var.deletion_protection

  security_url = var.security_url
  insecure     = var.insecure
  convert_to   = var.convert_to
}
