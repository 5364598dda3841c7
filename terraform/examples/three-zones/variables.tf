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

variable "zone_letters" {
  description = "The zones of the region. Some regions lack one of a, b and c."
  type        = list(string)
  default     = ["a", "b", "c"]
}

variable "broker_count" {
  description = "Number of brokers. Apply a change with ../../modules/aws/resize.sh."
  type        = number
  default     = 3
}

variable "instance_type" {
  description = "An instance type of the binary's architecture."
  type        = string
  default     = "m7g.large"
}

variable "schema_registry" {
  description = "Whether every broker serves the schema registry on port 8081."
  type        = bool
  default     = false
  nullable    = false
}

variable "load_balancer" {
  description = "Whether to add an internal load balancer for bootstrap."
  type        = bool
  default     = false
}

variable "settings" {
  description = "Further keys of server.properties."
  type        = map(string)
  default     = {}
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
