# A storage account, and brokers in an AKS cluster that you have.

provider "azurerm" {
  subscription_id = var.subscription_id

  # By default, the provider registers dozens of services in the subscription.
  resource_provider_registrations = "none"
  resource_providers_to_register  = ["Microsoft.ManagedIdentity", "Microsoft.Storage"]

  # The account refuses its keys.
  storage_use_azuread = true

  # Otherwise the provider reads the account's queues and website, which needs further roles.
  features {
    storage {
      data_plane_available = false
    }
  }
}

provider "helm" {
  kubernetes = {
    config_path    = var.kubeconfig
    config_context = var.kube_context
  }
}

module "strandline" {
  source = "../../modules/azure"

  region          = var.region
  oidc_issuer_url = var.oidc_issuer_url
  name            = var.name
  namespace       = var.namespace
  storage_class   = local.storage_class
  tags            = var.tags

  deletion_protection = var.deletion_protection
}

locals {
  storage_class = "${var.name}-zonal"
}

# A chart of one object saves a third provider.
resource "helm_release" "storage_class" {
  name             = local.storage_class
  namespace        = var.namespace
  create_namespace = true
  chart            = "${path.module}/storage-class"
  upgrade_install  = true
  values           = [yamlencode({ diskType = var.disk_type })]

  # Kubernetes refuses to change a class, and existing disks would keep their kind anyway.
  # A release from before this input has no values.
  lifecycle {
    ignore_changes = [values]

    postcondition {
      condition     = try(yamldecode(self.values[0]).diskType, "Premium_LRS") == var.disk_type
      error_message = "A cluster cannot change its disk_type, so set the earlier value again. If no broker has a disk yet, apply with -replace=helm_release.storage_class."
    }
  }
}

locals {
  image = regex("^(?P<repository>.+?):(?P<tag>[^/]+)$", var.image)
}

# Never set atomic or force_update. They uninstall, roll back or replace brokers that may hold the only copy of a record.
resource "helm_release" "strandline" {
  name             = "strandline"
  namespace        = var.namespace
  create_namespace = true
  chart            = "${path.module}/../../helm/strandline"

  # A failed first apply or an expired login can leave the release out of the state. The next apply then adopts it.
  # Never add create_before_destroy, here or to a dependent: a replacement would adopt the release, and uninstall it.
  upgrade_install = true
  # Without this, adopting a release of another chart version taints it, and the next apply uninstalls the brokers.
  version = yamldecode(file("${path.module}/../../helm/strandline/Chart.yaml")).version

  values = [
    module.strandline.chart_values,
    yamlencode({ image = local.image, brokers = var.brokers, settings = var.settings, security = { enabled = var.secure } }),
    yamlencode(var.values),
  ]

  # An upgrade takes at least 35 s for each pod, so the default of five minutes is too short.
  timeout  = 1800
  timeouts = { create = "35m", update = "35m" }

  # This changes only when the release is replaced, which terraform_data.installation must notice.
  description = "Installed by Terraform at ${plantimestamp()}"

  lifecycle {
    ignore_changes = [description]
  }

  depends_on = [helm_release.storage_class]
}

# In another context the provider would find no release, and install a second cluster on the same store.
resource "terraform_data" "context" {
  input = var.kube_context

  # Removing the release frees the context.
  depends_on = [helm_release.strandline]

  lifecycle {
    ignore_changes = [input]

    postcondition {
      condition     = self.input == var.kube_context
      error_message = "The brokers run in the context ${self.input}. To move them, remove them there first. If the context was only renamed, or its cluster is gone, apply with -replace=terraform_data.context."
    }
  }
}

# A context can keep its name and come to mean another cluster.
resource "terraform_data" "server" {
  input = local.server

  depends_on = [helm_release.strandline]

  lifecycle {
    ignore_changes       = [input]
    replace_triggered_by = [terraform_data.context]

    postcondition {
      condition     = self.input == local.server
      error_message = "The brokers run in the cluster at ${self.input}, but the context now leads to ${local.server}. To move them, remove them there first. If only the address has changed, or that cluster is gone, apply with -replace=terraform_data.context."
    }
  }
}

locals {
  kubeconfig = yamldecode(file(pathexpand(var.kubeconfig)))
  cluster    = one([for entry in local.kubeconfig.contexts : entry.context.cluster if entry.name == var.kube_context])
  server     = one([for entry in local.kubeconfig.clusters : entry.cluster.server if entry.name == local.cluster])
}

# A replacement of the release stops all brokers. An update or an adoption triggers nothing.
resource "terraform_data" "installation" {
  depends_on = [helm_release.strandline]

  lifecycle {
    replace_triggered_by = [helm_release.strandline.description]
  }
}

module "replacement_protection" {
  source = "../../modules/protection"

  enabled = var.deletion_protection
  ids     = [terraform_data.installation.id]
}

# The module's own guard would stop a destroy only after the release is gone.
module "protection" {
  source = "../../modules/protection"

  enabled = var.deletion_protection
  ids     = [helm_release.strandline.namespace]

  depends_on = [module.strandline, terraform_data.context, terraform_data.server]
}
