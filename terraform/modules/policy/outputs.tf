output "json" {
  description = "The policy document, for an IAM role or a MinIO user."
  value       = jsonencode({ Version = "2012-10-17", Statement = concat(local.statements, local.key_statements) })
}

output "kms_statements" {
  description = "The statements about the KMS keys alone, for a policy with other rights in the bucket."
  value       = local.key_statements
}
