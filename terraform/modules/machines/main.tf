# Renders each node's configuration and install script. It creates nothing outside the state.

locals {
  # Map keys sort as text, which would put node 10 before node 2.
  ids    = [for id in sort([for id in keys(var.nodes) : format("%09s", id)]) : tostring(parseint(id, 10))]
  voters = slice(local.ids, 0, coalesce(var.voter_count, length(local.ids) < 3 ? 1 : 3))

  s3 = var.store.url == null

  reserved_keys = [
    "admin.listeners", "advertised.listeners", "broker.id", "broker.rack", "controller.listener.names",
    "controller.quorum.bootstrap.servers", "controller.quorum.voters", "listeners", "log.dir", "log.dirs",
    "metadata.log.dir", "node.id", "process.roles", "remote.cache.dir", "remote.store.endpoint",
    "remote.store.path.style", "remote.store.region", "remote.store.url",
  ]

  # This matches every key of the type password, also with a listener's prefix. A test compares it with the broker's keys.
  secret_key = "secret|password|passphrase|access\\.key|jaas|keystore\\.key|(\\.token|user\\.info|certificate\\.chain|truststore\\.certificates)$"

  # The names and files are those of `strandline security init`. Settings may replace these.
  secure = var.security != null
  shared = try(var.security.shared, null)
  secure_defaults = !local.secure ? {} : {
    "ssl.keystore.type"                   = "PEM"
    "ssl.keystore.location"               = "/etc/strandline/security/node.pem"
    "ssl.truststore.type"                 = "PEM"
    "ssl.truststore.location"             = "/etc/strandline/security/ca.pem"
    "sasl.enabled.mechanisms"             = "SCRAM-SHA-256,SCRAM-SHA-512"
    "sasl.scram.initial.users.file"       = "/etc/strandline/security/users.properties"
    "super.users"                         = "User:admin;User:CN=admin;User:CN=strandline-node"
    "admin.principals"                    = "User:CN=prometheus"
    "node.principals"                     = "User:CN=strandline-node"
    "listener.name.admin.ssl.client.auth" = "requested"
  }
  secure_listeners = {
    for id, node in var.nodes : id => !local.secure ? {} : {
      "listeners"                                = "CLIENT://:${var.ports.client},INTERNAL://:${var.security.port},CONTROLLER://:${var.ports.controller}"
      "advertised.listeners"                     = "CLIENT://${node.host}:${var.ports.client},INTERNAL://${node.host}:${var.security.port}"
      "listener.security.protocol.map"           = "CLIENT:SASL_SSL,INTERNAL:SSL,CONTROLLER:SSL"
      "inter.broker.listener.name"               = "INTERNAL"
      "listener.name.internal.ssl.client.auth"   = "required"
      "listener.name.controller.ssl.client.auth" = "required"
      "authorizer.class.name"                    = "org.apache.kafka.metadata.authorizer.StandardAuthorizer"
    }
  }
  # A broker that has had an authorizer, or finds ACLs, admits everybody only with these.
  opened_settings = var.convert_to != "insecure" ? {} : {
    "authorizer.class.name"  = "org.apache.kafka.metadata.authorizer.StandardAuthorizer"
    "authorizer.report.only" = "true"
    "super.users"            = "User:ANONYMOUS"
  }
  admin_scheme = local.secure ? "https" : "http"

  registry_settings = var.schema_registry ? { "schema.registry.listeners" = "${local.admin_scheme}://0.0.0.0:8081" } : {}

  settings = {
    for id, node in var.nodes : id => merge(local.secure_defaults, local.registry_settings, var.settings, {
      "node.id"                   = id
      "broker.rack"               = node.rack
      "process.roles"             = "broker,controller"
      "controller.listener.names" = "CONTROLLER"
      "controller.quorum.voters"  = join(",", [for v in local.voters : "${v}@${var.nodes[v].host}:${var.ports.controller}"])
      "listeners"                 = "PLAINTEXT://:${var.ports.client},CONTROLLER://:${var.ports.controller}"
      "advertised.listeners"      = "PLAINTEXT://${node.host}:${var.ports.client}"
      "admin.listeners"           = "${local.admin_scheme}://0.0.0.0:${var.ports.admin}"

      # These lie below the mount point, which also holds lost+found.
      "log.dirs"         = "/var/lib/strandline/logs"
      "metadata.log.dir" = "/var/lib/strandline/metadata"
      "remote.cache.dir" = "/var/lib/strandline/cache"

      "remote.store.url"        = local.s3 ? join("/", compact(["s3://${var.store.bucket}", var.store.prefix])) : var.store.url
      "remote.store.region"     = local.s3 ? var.store.region : null
      "remote.store.endpoint"   = var.store.endpoint
      "remote.store.path.style" = var.store.endpoint == null ? null : tostring(var.store.path_style)
    }, local.secure_listeners[id], local.opened_settings)
  }

  properties = {
    for id, settings in local.settings : id => join("", [
      for key, value in settings : "${key}=${replace(value, "\\", "\\\\")}\n" if value != null
    ])
  }

  # A checkout on Windows may have other line ends. The scripts lose comments and
  # indentation, because EC2 limits user data to 16 KB.
  unit   = replace(file("${path.module}/../../packages/strandline.service"), "\r", "")
  script = replace(replace(file("${path.module}/install.sh"), "\r", ""), "/(?m)^ *(#.*\n)?/", "")

  # The voters, as `strandline security init` takes them. All nodes show the first one's certificate.
  shared_nodes = local.shared == null ? [] : [
    for i, id in local.voters : join(",", concat(["${id}=${var.nodes[id].host}:${var.ports.client}"], i == 0 ? local.shared.names : []))
  ]

  script_inputs = {
    for id, node in var.nodes : id => {
      binary_url        = var.binary == null ? "" : var.binary.url
      binary_sha256     = var.binary == null ? "" : lower(var.binary.sha256)
      convert_to        = var.convert_to == null ? "" : var.convert_to
      data_device       = node.data_device == null ? "" : node.data_device
      needs_credentials = tostring(var.store.endpoint != null)
      properties        = local.properties[id]
      region            = var.store.region
      security_port     = local.secure ? tostring(var.security.port) : ""
      security_url      = try("${var.security.url}/node-${id}", "")
      shared_nodes      = join(" ", local.shared_nodes)
      shared_url        = local.shared == null ? "" : "s3://${local.shared.bucket}"
      unit              = replace(local.unit, "/\n#.*/", "")
    }
  }

  # Inputs enter the script only here, in single quotes, so the shell expands none.
  scripts = {
    for id, inputs in local.script_inputs : id => join("\n", concat(
      ["#!/bin/bash"],
      [for name, value in inputs : "${name}='${replace(value, "'", "'\\''")}'"],
      [local.script],
    ))
  }
}

# A count would fail the plan while store.url is not known yet. So other stores get a policy too, which no output shows.
module "policy" {
  source = "../policy"

  bucket = var.store.bucket != null ? var.store.bucket : "unused"
  prefix = var.store.prefix
}
