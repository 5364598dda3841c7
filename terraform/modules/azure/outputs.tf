locals {
  store_url = "azblob://${azurerm_storage_account.tier.name}/${azurerm_storage_container.tier.name}/logs"
}

output "store_url" {
  description = "The value of remote.store.url."
  value       = local.store_url
}

output "chart_values" {
  description = "Values of the Helm chart, as YAML. Install it into the module's namespace."
  value = yamlencode({
    store    = { url = local.store_url }
    settings = { "log.remote.compression.type" = "zstd" }
    zones    = { required = true }
    volume   = { storageClass = var.storage_class }
    serviceAccount = {
      name        = var.name
      annotations = { "azure.workload.identity/client-id" = azurerm_user_assigned_identity.broker.client_id }
    }
  })

  # The release follows the grant, and a destroy removes it before the store. The grant may take longer to work.
  depends_on = [module.protection]
}
