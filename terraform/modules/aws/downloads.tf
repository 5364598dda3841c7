# Warns if a file that a new instance downloads is missing from S3.
#
# A data source inside the check would leave no plan empty. One outside fails every plan once
# its bucket is gone, even that of a destroy. So only an apply that changes a URL looks into
# that bucket. All other plans list the cluster's own bucket instead, and ignore the result.
# A count cannot skip them, because plantimestamp() is unknown during an import.

locals {
  s3_urls = concat(
    var.check_downloads && startswith(var.binary.url, "s3://") ? [var.binary.url] : [],
    [for id in keys(local.brokers) : "${var.security_url}/node-${id}/node.pem" if var.check_downloads && var.security_url != null],
  )
  s3_files = [for url in local.s3_urls : regex("^s3://(?P<bucket>[^/]+)/(?P<key>.+)$", url)]

  s3_urls_are_new = terraform_data.s3_urls_changed.input == plantimestamp()
  # The URLs are no secret. Terraform would hide a sensitive warning.
  missing_s3_urls = nonsensitive(sensitive([
    for i, found in data.aws_s3_objects.download : local.s3_urls[i] if !contains(found.keys, local.s3_files[i].key)
  ]))
}

resource "terraform_data" "s3_urls_changed" {
  input            = plantimestamp()
  triggers_replace = local.s3_urls

  lifecycle {
    ignore_changes = [input]
  }
}

# aws_s3_object would fail for a missing key, and could copy a private key into the state.
data "aws_s3_objects" "download" {
  count = length(local.s3_urls)

  bucket   = local.s3_urls_are_new ? local.s3_files[count.index].bucket : aws_s3_bucket.tier.bucket
  prefix   = local.s3_files[count.index].key
  max_keys = 1 # a key sorts first among those that begin with it

  # This postpones the look to the apply, so the plan of a destroy never takes it.
  depends_on = [terraform_data.s3_urls_changed]
}

check "downloads_exist" {
  assert {
    condition     = !local.s3_urls_are_new || length(local.missing_s3_urls) == 0
    error_message = "A new instance cannot start its broker without ${join(" and ", local.missing_s3_urls)}. Upload what is missing, or correct binary.url or security_url. For a new cluster, then follow \"If no broker starts\" in docs/terraform.md."
  }
}
