resource "aws_s3_bucket" "tier" {
  bucket_prefix = "${var.name}-"
  force_destroy = !var.deletion_protection
  tags          = var.tags
}

resource "aws_s3_bucket_public_access_block" "tier" {
  bucket                  = aws_s3_bucket.tier.id
  block_public_acls       = true
  block_public_policy     = true
  ignore_public_acls      = true
  restrict_public_buckets = true
}

locals {
  bucket_kms_key_arns = concat(var.bucket_kms_key_arn[*], var.earlier_bucket_kms_key_arns)
}

# The default applies to every write at once, so a new key needs no restart of the brokers.
# A bucket key saves a request to KMS for each upload and each ranged read.
resource "aws_s3_bucket_server_side_encryption_configuration" "tier" {
  bucket = aws_s3_bucket.tier.id

  rule {
    bucket_key_enabled = var.bucket_kms_key_arn != null

    apply_server_side_encryption_by_default {
      sse_algorithm     = var.bucket_kms_key_arn == null ? "AES256" : "aws:kms"
      kms_master_key_id = var.bucket_kms_key_arn == null ? "" : var.bucket_kms_key_arn
    }
  }
}

resource "aws_s3_bucket_policy" "tier" {
  bucket = aws_s3_bucket_public_access_block.tier.bucket
  policy = jsonencode({
    Version = "2012-10-17"
    Statement = [{
      Sid       = "RequireTLS"
      Effect    = "Deny"
      Principal = "*"
      Action    = "s3:*"
      Resource  = [aws_s3_bucket.tier.arn, "${aws_s3_bucket.tier.arn}/*"]
      Condition = { Bool = { "aws:SecureTransport" = "false" } }
    }]
  })
}

resource "aws_s3_bucket_versioning" "tier" {
  count  = var.keep_deleted_objects_days > 0 ? 1 : 0
  bucket = aws_s3_bucket.tier.id

  versioning_configuration {
    status = "Enabled"
  }
}

# The brokers apply retention themselves, so no rule expires a current object or moves it to a class that needs a restore.
resource "aws_s3_bucket_lifecycle_configuration" "tier" {
  bucket = aws_s3_bucket.tier.id

  rule {
    id     = "incomplete-uploads"
    status = "Enabled"

    filter {
      prefix = "${local.prefix}/"
    }
    abort_incomplete_multipart_upload {
      days_after_initiation = 1
    }
  }

  # Each broker rewrites its claim every ten seconds.
  rule {
    id     = "old-claims"
    status = "Enabled"

    filter {
      prefix = "${local.prefix}/owner/"
    }
    noncurrent_version_expiration {
      noncurrent_days = 1
    }
  }

  # A deleted bundle is of no use to a recovery, and bundles hold every byte of the bucket topics.
  rule {
    id     = "old-bundles"
    status = "Enabled"

    filter {
      prefix = "${local.prefix}/bundles/"
    }
    noncurrent_version_expiration {
      noncurrent_days = 1
    }
  }

  # The journal holds every byte a second time, and its objects are deleted once segments have their records.
  rule {
    id     = "old-journal"
    status = "Enabled"

    filter {
      prefix = "${local.prefix}/journal/"
    }
    noncurrent_version_expiration {
      noncurrent_days = 1
    }
  }

  rule {
    id     = "deleted-objects"
    status = "Enabled"

    filter {
      prefix = "${local.prefix}/"
    }
    noncurrent_version_expiration {
      noncurrent_days = max(1, var.keep_deleted_objects_days)
    }
    expiration {
      expired_object_delete_marker = true
    }
  }

  # The table writer deletes the files that no snapshot needs, so current objects stay here too.
  dynamic "rule" {
    for_each = var.tables_prefix[*]

    content {
      id     = "tables"
      status = "Enabled"

      filter {
        prefix = "${rule.value}/"
      }
      abort_incomplete_multipart_upload {
        days_after_initiation = 1
      }
      noncurrent_version_expiration {
        noncurrent_days = max(1, var.keep_deleted_objects_days)
      }
      expiration {
        expired_object_delete_marker = true
      }
    }
  }

  # Glacier Instant Retrieval bills every object as at least 128 KiB, so smaller ones stay.
  # A deleted object keeps its class as a noncurrent version, and the rule deleted-objects removes it.
  dynamic "rule" {
    for_each = var.cold_after_days[*]

    content {
      id     = "cold"
      status = "Enabled"

      filter {
        and {
          prefix                   = "${local.prefix}/"
          object_size_greater_than = 128 * 1024
        }
      }
      transition {
        days          = rule.value
        storage_class = "GLACIER_IR"
      }
    }
  }

  depends_on = [aws_s3_bucket_versioning.tier]
}
