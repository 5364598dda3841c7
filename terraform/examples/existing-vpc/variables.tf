variable "region" {
  description = "The AWS region."
  type        = string
  default     = "us-east-1"
}

variable "binary_url" {
  description = "Location of the linux_arm64 binary, such as s3://BUCKET/KEY in the same region."
  type        = string
}

variable "binary_sha256" {
  description = "The binary's SHA-256."
  type        = string
}

variable "ssh_endpoint" {
  description = "Whether IAM users can open a shell on the brokers."
  type        = bool
  default     = false
}

variable "deletion_protection" {
  description = "Apply false before a destroy, which then deletes all data."
  type        = bool
  default     = true
}

variable "vpc_id" {
  description = "Your VPC, with DNS support and DNS hostnames turned on."
  type        = string
}

variable "subnet_ids" {
  description = "One private subnet per zone."
  type        = list(string)
}

variable "s3_endpoint_route_table_ids" {
  description = "The subnets' route tables, if they have no S3 gateway endpoint yet."
  type        = list(string)
  default     = []
}

variable "client_cidrs" {
  description = "Private networks that may read, write and delete all data."
  type        = list(string)
  default     = []
}

variable "security_url" {
  description = "For keys of your own: the s3:// folder that holds the node folders of `strandline security init`."
  type        = string
  default     = null
}

variable "insecure" {
  description = "Whether to run without TLS, logins and ACLs."
  type        = bool
  default     = false
}

variable "convert_to" {
  description = "secure or insecure, to convert the cluster on purpose. See docs/terraform.md."
  type        = string
  default     = null
}
