# The bucket in which the brokers agree on their keys. Terraform never reads it, so no key enters the state.
#
# It is apart from the tier, so that no reader of the tier or the tables gets a key. It exists
# whatever the inputs say, so that no change of them deletes the keys.

locals {
  makes_keys = local.secure && var.security_url == null

  # The certificate covers brokers and a load balancer that are added later.
  shared_keys = !local.makes_keys ? null : {
    bucket = aws_s3_bucket.keys.bucket
    names  = ["*.${local.domain}", "*.elb.${local.region}.${data.aws_partition.current.dns_suffix}"]
  }
}

resource "aws_s3_bucket" "keys" {
  bucket_prefix = "keys-${var.name}-" # a grant for NAME-* must not match
  force_destroy = !var.deletion_protection
  tags          = var.tags
}

resource "aws_s3_bucket_public_access_block" "keys" {
  bucket                  = aws_s3_bucket.keys.id
  block_public_acls       = true
  block_public_policy     = true
  ignore_public_acls      = true
  restrict_public_buckets = true
}

# No rule may expire a version or a delete marker. The marker tells a new broker that the cluster has had keys.
resource "aws_s3_bucket_versioning" "keys" {
  bucket = aws_s3_bucket.keys.id

  versioning_configuration {
    status = "Enabled"
  }
}

resource "aws_s3_bucket_server_side_encryption_configuration" "keys" {
  bucket = aws_s3_bucket.keys.id

  rule {
    bucket_key_enabled = var.bucket_kms_key_arn != null

    apply_server_side_encryption_by_default {
      sse_algorithm     = var.bucket_kms_key_arn == null ? "AES256" : "aws:kms"
      kms_master_key_id = var.bucket_kms_key_arn == null ? "" : var.bucket_kms_key_arn
    }
  }
}

resource "aws_s3_bucket_policy" "keys" {
  bucket = aws_s3_bucket_public_access_block.keys.bucket
  policy = jsonencode({
    Version = "2012-10-17"
    Statement = concat([{
      Sid       = "RequireTLS"
      Effect    = "Deny"
      Principal = "*"
      Action    = "s3:*"
      Resource  = [aws_s3_bucket.keys.arn, "${aws_s3_bucket.keys.arn}/*"]
      Condition = { Bool = { "aws:SecureTransport" = "false" } }
      }], !var.deletion_protection ? [] : [{
      Sid       = "DeletionProtection"
      Effect    = "Deny"
      Principal = "*"
      Action    = ["s3:DeleteObject", "s3:DeleteObjectVersion"]
      Resource  = "${aws_s3_bucket.keys.arn}/*"
    }])
  })
}

module "keys_policy" {
  source = "../policy"

  bucket    = aws_s3_bucket.keys.bucket
  partition = data.aws_partition.current.partition

  kms_key_arns = local.bucket_kms_key_arns
}

# A broker can store an authority's key, but cannot read one, and can delete nothing.
# S3 reports a missing object as 404 only to callers with ListBucket.
resource "aws_iam_role_policy" "keys" {
  count = local.makes_keys ? 1 : 0

  name = "keys"
  role = aws_iam_role.broker.id
  policy = jsonencode({
    Version = "2012-10-17"
    Statement = concat([
      { Effect = "Allow", Action = ["s3:GetObject", "s3:PutObject"], Resource = "${aws_s3_bucket.keys.arn}/nodes.json" },
      { Effect = "Allow", Action = ["s3:PutObject"], Resource = "${aws_s3_bucket.keys.arn}/authorities/*" },
      { Effect = "Allow", Action = ["s3:ListBucket"], Resource = aws_s3_bucket.keys.arn },
    ], module.keys_policy.kms_statements)
  })
}
