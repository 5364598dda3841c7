variable "project" {
  description = "The id of the GKE cluster's project."
  type        = string
}

variable "region" {
  description = "The GKE cluster's region, such as us-central1."
  type        = string
}

variable "kube_context" {
  description = "The cluster's context in kubeconfig. It has no default, so that an apply cannot meet the wrong cluster."
  type        = string

  validation {
    condition     = try(contains(yamldecode(file(pathexpand(var.kubeconfig))).contexts[*].name, var.kube_context), false)
    error_message = "Name a context from kubectl config get-contexts. If it is not in ${var.kubeconfig}, set kubeconfig too."
  }
}

variable "kubeconfig" {
  description = "The file with that context. The provider does not read KUBECONFIG."
  type        = string
  default     = "~/.kube/config"
}

variable "image" {
  description = "The image with its tag, of the same release as this folder. A new one upgrades the brokers."
  type        = string

  validation {
    condition     = can(regex("^\\S+:[^/\\s]+$", var.image)) && !strcontains(var.image, "://")
    error_message = "Give the image with its tag, as in registry.example.com/strandline:v1."
  }
}

variable "name" {
  description = "Names the store and the service account. A second cluster needs another name and namespace."
  type        = string
  default     = "strandline"
}

variable "namespace" {
  description = "The brokers' namespace. It is created if it is missing."
  type        = string
  default     = "logs"
}

variable "brokers" {
  description = "The number of brokers, at least 3. Drain a broker before you lower it."
  type        = number
  default     = 3

  validation {
    condition     = var.brokers >= 3 && var.brokers == floor(var.brokers)
    error_message = "The chart needs a whole number of brokers, at least 3."
  }
}

variable "settings" {
  description = "Further keys of server.properties. They enter the state, so give no password."
  type        = map(string)
  default     = {}
  nullable    = false

  validation {
    condition     = !anytrue([for key in keys(var.settings) : can(regex("(?i)secret|password|access\\.key|jaas|keystore\\.key|passphrase|\\.token$|user\\.info$|certificate\\.chain|truststore\\.certificates", key))])
    error_message = "Settings must not hold credentials, because Terraform's state is not secret. Give them as STRANDLINE_ variables in the Secret strandline-settings."
  }
  validation {
    condition     = !anytrue([for key in keys(var.settings) : contains(["remote.store.url", "remote.store.endpoint"], lower(key))])
    error_message = "Remove remote.store.url and remote.store.endpoint from settings. The module chooses the store."
  }
}

variable "secure" {
  description = "Whether to use TLS, logins and ACLs. The chart makes the keys. It refuses to change this for an existing cluster."
  type        = bool
  default     = true
  nullable    = false
}

variable "values" {
  description = "Further values of the chart, such as { volume = { size = \"500Gi\" } }. They override the other inputs."
  type        = any
  default     = {}

  validation {
    condition     = can(keys(var.values))
    error_message = "Give values as an object. YAML text does not work."
  }
  validation {
    condition     = length(setintersection(try(keys(var.values), []), ["brokers", "serviceAccount", "settings", "store"])) == 0
    error_message = "Remove store and serviceAccount from values, because the module sets them. brokers and settings are inputs of their own."
  }
  validation {
    condition     = !anytrue(try([for variable in var.values.extraEnv : can(variable.value) && can(regex("(?i)(_|^)(password|passphrase|secret|token|secret_key|secret_access_key|jaas_config|user_info|keystore_key|certificate_chain|truststore_certificates)$", variable.name))], []))
    error_message = "extraEnv must not hold credentials, because Terraform's state is not secret. Use valueFrom, or the Secret strandline-settings."
  }
  validation {
    condition     = !anytrue(try([for variable in var.values.extraEnv : startswith(variable.name, "STRANDLINE_REMOTE_STORE_")], []))
    error_message = "Remove the STRANDLINE_REMOTE_STORE_ variables from extraEnv. The module chooses the store, and settings takes its other keys."
  }
}

variable "tags" {
  description = "Labels of the bucket."
  type        = map(string)
  default     = {}
}

variable "deletion_protection" {
  description = "Whether a destroy fails. Apply false before you remove the brokers or the store."
  type        = bool
  default     = true
}
