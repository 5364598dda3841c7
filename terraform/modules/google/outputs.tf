locals {
  store_url = "gs://${google_storage_bucket.tier.name}/logs"
}

output "store_url" {
  description = "The value of remote.store.url."
  value       = local.store_url
}

output "chart_values" {
  description = "Values of the Helm chart, as YAML. Install it into the module's namespace."
  value = yamlencode({
    store          = { url = local.store_url }
    settings       = { "log.remote.compression.type" = "zstd" }
    zones          = { required = true }
    serviceAccount = { name = var.name }
  })

  # The release follows the grant, and a destroy removes it before the store. The grant may take longer to work.
  depends_on = [module.protection]
}
