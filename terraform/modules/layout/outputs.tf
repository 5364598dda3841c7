output "brokers" {
  description = "Host name, zone and the zone's position in the list, by node id."
  value       = local.brokers
}

output "zone_networks" {
  description = "The value of client.zone.networks. It does not depend on the order of the subnets."
  value = join(",", sort(distinct([
    for s in var.subnets : "${s.zone}=${s.cidr}" if contains(var.zones, s.zone) && s.cidr != "" && s.cidr != null
  ])))
}
