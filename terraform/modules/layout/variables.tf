variable "zones" {
  description = "Zones that take the brokers in turn."
  type        = list(string)
  nullable    = false

  validation {
    condition     = length(var.zones) > 0 && length(distinct(var.zones)) == length(var.zones)
    error_message = "Give at least one zone or subnet, and only one per zone. For several brokers in a zone, raise broker_count."
  }
}

variable "broker_count" {
  description = "Number of brokers. The default is one per zone."
  type        = number
  default     = null

  validation {
    condition     = can(regex("^[1-9][0-9]{0,2}$", coalesce(var.broker_count, 1)))
    error_message = "broker_count must be a whole number from 1 to 999."
  }
}

variable "domain" {
  description = "DNS domain of the brokers' names."
  type        = string
  nullable    = false

  validation {
    condition     = can(regex("^([a-z0-9]([a-z0-9-]*[a-z0-9])?\\.)+[a-z]+$", var.domain))
    error_message = "Write the domain in lower case and without a final dot, like orders.strandline.internal."
  }
}

variable "subnets" {
  description = "Subnets in which clients may run. One without IPv4 addresses has an empty cidr."
  type        = list(object({ zone = string, cidr = string }))
  default     = []
  nullable    = false
}
