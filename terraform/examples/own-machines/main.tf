# Install scripts for machines that you have, with MinIO or another S3-compatible store.

module "strandline" {
  source = "../../modules/machines"

  nodes  = { for i, host in var.hosts : i + 1 => { host = host } }
  store  = { endpoint = var.endpoint, bucket = var.bucket }
  binary = { url = var.binary_url, sha256 = var.binary_sha256 }

  settings    = var.settings
  voter_count = var.voter_count
  security    = var.secure ? {} : null
}
