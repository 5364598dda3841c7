variable "name" {
  description = "Name of the cluster, unique in its region. Brokers are called broker-ID.NAME.internal. It cannot change later."
  type        = string
  default     = "strandline"
  nullable    = false

  validation {
    condition     = can(regex("^[a-z](-?[a-z0-9])+$", var.name)) && length(var.name) <= 24
    error_message = "The name has 2 to 24 lower-case letters, digits and single hyphens, and begins with a letter."
  }
  validation {
    condition     = !can(regex("^((sg|internal|sthree|amzn)(-|$)|(ec2|compute)$)", var.name))
    error_message = "AWS reserves ec2, compute, and names whose first word is sg, internal, sthree or amzn. Choose another name."
  }
}

variable "binary" {
  description = <<-EOT
    A Linux binary of `make release` and its SHA-256. url is s3://BUCKET/KEY in
    the cluster's region, or an HTTP(S) URL that the subnets can reach. The
    module's own VPC reaches only S3.
  EOT
  type        = object({ url = string, sha256 = string })
  nullable    = false

  validation {
    condition     = can(regex("^(https?://.+|s3://[a-z0-9.-]+/[^*?$]+)$", var.binary.url))
    error_message = "binary.url must be an HTTP(S) URL, or s3://BUCKET/KEY without *, ? or $."
  }
}

variable "security_url" {
  description = <<-EOT
    Keys of your own: s3://BUCKET/FOLDER in the cluster's region, with the folders
    node-ID of `strandline security init`. Each new instance downloads its own. By
    default, the brokers make their keys at the first boot.
  EOT
  type        = string
  default     = null

  validation {
    condition     = var.security_url == null || !var.insecure
    error_message = "Set either security_url or insecure = true."
  }
}

variable "insecure" {
  description = "Whether to run without TLS, logins and ACLs. Whoever reaches a broker can then read, write and delete all data."
  type        = bool
  default     = false
  nullable    = false
}

variable "convert_to" {
  description = "secure or insecure, to convert a cluster on purpose, in an apply that replaces all instances. Keep it afterwards."
  type        = string
  default     = null
}

variable "check_downloads" {
  description = "Whether an apply with a new binary.url or security_url warns of a missing file. Set it to false if Terraform may not list those buckets."
  type        = bool
  default     = true
  nullable    = false
}

# Network

locals {
  # The networks within RFC 1918 and RFC 6598. A validation also requires that no host bit
  # is set, which bounds the prefix of all but 192.168.0.0.
  private_network = "^((10|172\\.(1[6-9]|2[0-9]|3[01])|100\\.(6[4-9]|[7-9][0-9]|1[01][0-9]|12[0-7]))\\.[0-9.]+/([89]|[1-3][0-9])|192\\.168\\.[0-9.]+/(1[6-9]|[23][0-9]))$"
}

variable "zones" {
  description = "Availability zones of a new VPC, which take the brokers in turn. A broker stays in the zone of its volume, so the list can grow only at its end, and only while no zone has two brokers. docs/terraform.md shows how to replace a lost zone."
  type        = list(string)
  default     = []
  nullable    = false

  validation {
    condition     = (length(var.zones) > 0) != (var.existing_vpc != null)
    error_message = "Set either zones, for a new VPC, or existing_vpc."
  }
  validation {
    condition     = alltrue([for zone in var.zones : can(regex("^[a-z]+(-[a-z]+)+-[0-9]+[a-z]$", zone))])
    error_message = "Write zones like us-east-1a."
  }
}

variable "vpc_cidr" {
  description = "Addresses of a new VPC. Each zone gets a sixteenth. It cannot change later."
  type        = string
  default     = "10.90.0.0/16"
  nullable    = false

  validation {
    condition     = try(cidrsubnet(var.vpc_cidr, 0, 0), "") == var.vpc_cidr && can(regex("^[0-9.]+/(1[6-9]|2[0-3])$", var.vpc_cidr)) && can(regex(local.private_network, var.vpc_cidr))
    error_message = "vpc_cidr must be a private IPv4 network from /16 to /23, such as 10.90.0.0/16."
  }
}

variable "existing_vpc" {
  description = <<-EOT
    Your VPC and one private subnet per zone. The list can change only as that
    of zones can. The subnets need a route to S3: name their route tables in
    s3_endpoint_route_table_ids if the module is to add a gateway endpoint.
  EOT
  type = object({
    id                          = string
    subnet_ids                  = list(string)
    s3_endpoint_route_table_ids = optional(list(string), [])
  })
  default = null

  validation {
    condition     = var.existing_vpc == null ? true : startswith(var.existing_vpc.id, "vpc-") && alltrue([for id in var.existing_vpc.subnet_ids : startswith(id, "subnet-")])
    error_message = "existing_vpc takes ids such as vpc-0123 and subnet-0123, not names."
  }
  validation {
    condition     = alltrue([for id in try(var.existing_vpc.s3_endpoint_route_table_ids, []) : startswith(id, "rtb-")])
    error_message = "s3_endpoint_route_table_ids takes ids such as rtb-0123, not names."
  }
}

variable "client_cidrs" {
  description = "Networks that may reach ports 9092 and 9094, besides the members of the clients' security group. With insecure, they must be private. The brokers keep private addresses and names, so clients need a route and DNS, as through a VPN."
  type        = list(string)
  default     = []
  nullable    = false

  validation {
    condition     = alltrue([for cidr in var.client_cidrs : try(cidrsubnet(cidr, 0, 0), "") == cidr && can(regex(var.insecure ? local.private_network : "^[0-9./]+$", cidr))])
    error_message = "client_cidrs must be private IPv4 networks, such as 10.0.0.0/16. Without insecure, any IPv4 network is allowed."
  }
}

variable "client_subnet_ids" {
  description = "Subnets of clients, besides those of the brokers. The brokers then know these clients' zones by their addresses. The example existing-vpc passes every subnet of the VPC. This opens no port. A change reaches a broker when its instance is replaced."
  type        = list(string)
  default     = []
  nullable    = false

  validation {
    condition     = alltrue([for id in var.client_subnet_ids : startswith(id, "subnet-")])
    error_message = "client_subnet_ids takes ids such as subnet-0123, not names."
  }
}

variable "admin_cidrs" {
  description = "Networks that may reach health checks, metrics and profiles on port 9644, besides the members of the clients' security group."
  type        = list(string)
  default     = []
  nullable    = false

  validation {
    condition     = alltrue([for cidr in var.admin_cidrs : try(cidrsubnet(cidr, 0, 0), "") == cidr && can(regex(local.private_network, cidr))])
    error_message = "Health checks need no credentials, so admin_cidrs must be private IPv4 networks, such as 10.0.0.0/16."
  }
}

variable "schema_registry" {
  description = "Whether every broker serves the schema registry on port 8081, to all that may reach the port for clients."
  type        = bool
  default     = false
  nullable    = false
}

variable "load_balancer" {
  description = "Whether to add an internal load balancer as one bootstrap address. Clients still connect to each broker."
  type        = bool
  default     = false
  nullable    = false
}

variable "ssh_endpoint" {
  description = "Whether to add an EC2 Instance Connect Endpoint, through which IAM users can open a shell on a broker. A VPC can have only one."
  type        = bool
  default     = false
  nullable    = false
}

# Brokers. The modules layout and machines validate the inputs that they are passed.

variable "broker_count" {
  description = "Number of brokers, which the zones take in turn. The default is one per zone. resize.sh applies a change and moves the replicas."
  type        = number
  default     = null
}

variable "voter_count" {
  description = "How many brokers vote on the metadata: 1, 3 or 5. The default is 3, or 1 with fewer than three brokers."
  type        = number
  default     = null
}

variable "instance_type" {
  description = "A Nitro instance type of the binary's architecture. A change reaches a broker when its instance is replaced."
  type        = string
  default     = "m7g.large"
  nullable    = false

  validation {
    condition     = can(regex("^[a-z0-9-]+\\.[a-z0-9-]+$", var.instance_type))
    error_message = "Write the instance type like m7g.large."
  }
}

variable "ami_id" {
  description = "An image of up to 16 GiB with systemd, cloud-init, e2fsprogs and the AWS CLI. The default is the latest Amazon Linux 2023, so each new image makes the brokers outdated. A change reaches a broker when its instance is replaced."
  type        = string
  default     = null

  validation {
    condition     = var.ami_id == null || can(regex("^ami-[0-9a-f]+$", var.ami_id))
    error_message = "Write the image's id like ami-0123456789abcdef0."
  }
}

variable "settings" {
  description = "Further keys of server.properties. A change reaches a broker when its instance is replaced."
  type        = map(string)
  default     = {}
  nullable    = false

  validation {
    condition     = length(jsonencode(var.settings)) <= 4000
    error_message = "Settings can take 4,000 characters, because EC2 limits user data to 16 KB."
  }
}

# Data

variable "volume" {
  description = "Each broker's gp3 volume. It can grow but not shrink. A broker uses a new size once its instance is replaced. Allow 2 GiB for each replica of a tiered partition, and the full size of other topics."
  type = object({
    size_gib         = optional(number, 100)
    iops             = optional(number, 3000)
    throughput_mibps = optional(number, 125)
  })
  default  = {}
  nullable = false

  validation {
    condition     = var.volume.size_gib >= 10 && var.volume.size_gib <= 65536 && alltrue([for n in values(var.volume) : n == floor(n)])
    error_message = "volume takes whole numbers, and size_gib must be from 10 to 65536."
  }
  validation {
    condition     = var.volume.iops >= 3000 && var.volume.iops <= min(80000, 500 * var.volume.size_gib)
    error_message = "volume.iops must be from 3000 to 80000, and at most 500 per GiB."
  }
  validation {
    condition     = var.volume.throughput_mibps >= 125 && var.volume.throughput_mibps <= min(2000, var.volume.iops / 4)
    error_message = "volume.throughput_mibps must be from 125 to 2000, and at most a quarter of iops."
  }
}

variable "volume_kms_key_arn" {
  description = "The KMS key that encrypts new volumes. The default is the account's key for EBS. Existing volumes keep their key."
  type        = string
  default     = null

  validation {
    condition     = var.volume_kms_key_arn == null || can(regex("^arn:aws[a-z-]*:kms:[^:]+:[0-9]{12}:key/", var.volume_kms_key_arn))
    error_message = "volume_kms_key_arn must be the ARN of a key, not an alias or an id."
  }
}

variable "bucket_kms_key_arn" {
  description = "The KMS key that encrypts new objects, in the bucket's region. The default is S3's own key. The roles may use it only through S3, for this bucket. When you change or remove it, add it to earlier_bucket_kms_key_arns, or older objects cannot be read."
  type        = string
  default     = null

  validation {
    condition     = var.bucket_kms_key_arn == null || can(regex("^arn:aws[a-z-]*:kms:[^:]+:[0-9]{12}:key/", var.bucket_kms_key_arn))
    error_message = "bucket_kms_key_arn must be the ARN of a key, not an alias or an id."
  }
}

variable "earlier_bucket_kms_key_arns" {
  description = "Earlier values of bucket_kms_key_arn. The brokers need them to read the objects of that time."
  type        = list(string)
  default     = []
  nullable    = false
}

variable "keep_deleted_objects_days" {
  description = "How long the bucket keeps deleted objects as noncurrent versions. With 0 it keeps no versions."
  type        = number
  default     = 0
  nullable    = false

  validation {
    condition     = can(regex("^[0-9]+$", var.keep_deleted_objects_days))
    error_message = "keep_deleted_objects_days must be 0 or a positive whole number."
  }
}

variable "cold_after_days" {
  description = "The age in days at which the brokers' objects move to S3 Glacier Instant Retrieval, which needs no restore. By default none move. Reads of moved objects cost more, and each is billed for at least 90 days; see docs/cold-storage.md."
  type        = number
  default     = null

  validation {
    condition     = var.cold_after_days == null || can(regex("^[1-9][0-9]*$", var.cold_after_days))
    error_message = "cold_after_days must be a positive whole number. Leave it out to move no objects."
  }
}

variable "tables_prefix" {
  description = "A folder of the bucket for the table writer, such as tables. It gets lifecycle rules and an IAM policy; see the output tables."
  type        = string
  default     = null

  validation {
    condition     = var.tables_prefix == null || can(regex("^\\w[\\w.-]*(/\\w[\\w.-]*)*$", var.tables_prefix))
    error_message = "Write tables_prefix like lake/tables: letters, digits, dots, hyphens and underscores, without a slash at either end."
  }
  validation {
    condition     = !can(regex("^tier(/|$)", var.tables_prefix))
    error_message = "tables_prefix must be outside the folder tier, which belongs to the brokers."
  }
}

variable "deletion_protection" {
  description = "Whether to refuse the removal of brokers and data. Once false has been applied, a destroy deletes the volumes, the keys and all objects, and a lower broker_count deletes volumes without a drain or a snapshot."
  type        = bool
  default     = true
  nullable    = false
}

variable "tags" {
  description = "Tags for the instances, volumes, buckets, role and network."
  type        = map(string)
  default     = {}
  nullable    = false

  validation {
    condition     = !anytrue([for key in keys(var.tags) : can(regex("^(aws|strandline):", lower(key)))])
    error_message = "Tags that begin with aws: or strandline: are reserved."
  }
}
