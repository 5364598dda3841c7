module "policy" {
  source = "../policy"

  bucket    = aws_s3_bucket.tier.bucket
  prefix    = local.prefix
  partition = data.aws_partition.current.partition

  kms_key_arns = local.bucket_kms_key_arns
}

resource "aws_iam_role" "broker" {
  name_prefix = "${var.name}-"
  tags        = local.tags

  assume_role_policy = jsonencode({
    Version   = "2012-10-17"
    Statement = [{ Effect = "Allow", Action = "sts:AssumeRole", Principal = { Service = "ec2.amazonaws.com" } }]
  })
}

resource "aws_iam_role_policy" "tier" {
  name   = "tier"
  role   = aws_iam_role.broker.id
  policy = module.policy.json
}

resource "aws_iam_role_policy" "binary" {
  count = startswith(var.binary.url, "s3://") ? 1 : 0

  name = "binary"
  role = aws_iam_role.broker.id
  policy = jsonencode({
    Version = "2012-10-17"
    Statement = [{
      Effect   = "Allow"
      Action   = "s3:GetObject"
      Resource = "arn:${data.aws_partition.current.partition}:s3:::${trimprefix(var.binary.url, "s3://")}"
    }]
  })
}

# The folders of the CA and of clients stay closed, even if they were uploaded.
resource "aws_iam_role_policy" "security" {
  count = var.security_url != null ? 1 : 0

  name = "security"
  role = aws_iam_role.broker.id
  policy = jsonencode({
    Version = "2012-10-17"
    Statement = [{
      Effect = "Allow"
      Action = "s3:GetObject"
      Resource = [
        for name in ["node.pem", "ca.pem", "users.properties"] :
        "arn:${data.aws_partition.current.partition}:s3:::${trimprefix(var.security_url, "s3://")}/node-*/${name}"
      ]
    }]
  })
}

resource "aws_iam_instance_profile" "broker" {
  name_prefix = "${var.name}-"
  role        = aws_iam_role.broker.name
  tags        = local.tags
}
