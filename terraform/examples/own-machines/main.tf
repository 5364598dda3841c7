# Install scripts for machines that you have, with an S3-compatible store, Google's or Azure's.

module "strandline" {
  source = "../../modules/machines"

  nodes  = { for i, host in var.hosts : i + 1 => { host = host } }
  store  = { url = var.store_url, endpoint = var.endpoint, bucket = var.store_url == null && var.bucket == null ? "strandline" : var.bucket }
  binary = { url = var.binary_url, sha256 = var.binary_sha256 }

  settings    = var.settings
  voter_count = var.voter_count
  security    = var.secure == false ? null : {}
  insecure    = var.secure == false
  convert_to  = var.convert_to
}
