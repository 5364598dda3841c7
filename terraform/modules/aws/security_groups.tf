locals {
  groups = merge(
    { brokers = "Strandline brokers", clients = "Machines that may use the Strandline cluster" },
    var.load_balancer ? { balancer = "Strandline bootstrap load balancer" } : {},
    var.ssh_endpoint ? { ssh = "Instance Connect Endpoint of the Strandline brokers" } : {},
  )

  # Each flow becomes an egress rule of one group and an ingress rule of the other.
  flows = {
    for flow in concat([
      { from = "brokers", to = "brokers", port = local.ports.controller },
      { from = "brokers", to = "brokers", port = local.ports.admin },
      { from = "brokers", to = "balancer", port = local.ports.client },
      { from = "clients", to = "brokers", port = local.ports.admin },
      { from = "clients", to = "balancer", port = local.ports.client },
      { from = "balancer", to = "brokers", port = local.ports.client },
      { from = "balancer", to = "brokers", port = local.ports.admin },
      { from = "ssh", to = "brokers", port = 22 },
      ], [
      for pair in setproduct(["brokers", "clients"], local.client_ports) : { from = pair[0], to = "brokers", port = pair[1] }
    ]) : "${flow.from}-${flow.to}-${flow.port}" => flow if contains(keys(local.groups), flow.from) && contains(keys(local.groups), flow.to)
  }

  network_flows = {
    for flow in distinct(concat(
      [for pair in setproduct(var.client_cidrs, local.client_ports) : { from = pair[0], to = "brokers", port = pair[1] }],
      [for cidr in var.client_cidrs : { from = cidr, to = "balancer", port = local.ports.client } if var.load_balancer],
      [for cidr in var.admin_cidrs : { from = cidr, to = "brokers", port = local.ports.admin }],
    )) : "${flow.from}-${flow.to}-${flow.port}" => flow
  }
}

resource "aws_security_group" "this" {
  for_each = local.groups

  name        = "${var.name}-${each.key}"
  description = each.value
  vpc_id      = local.vpc_id
  tags        = merge(local.tags, { Name = "${var.name}-${each.key}" })
}

resource "aws_vpc_security_group_ingress_rule" "group" {
  for_each = local.flows

  security_group_id            = aws_security_group.this[each.value.to].id
  referenced_security_group_id = aws_security_group.this[each.value.from].id
  ip_protocol                  = "tcp"
  from_port                    = each.value.port
  to_port                      = each.value.port
}

resource "aws_vpc_security_group_egress_rule" "group" {
  for_each = local.flows

  security_group_id            = aws_security_group.this[each.value.from].id
  referenced_security_group_id = aws_security_group.this[each.value.to].id
  ip_protocol                  = "tcp"
  from_port                    = each.value.port
  to_port                      = each.value.port
}

resource "aws_vpc_security_group_ingress_rule" "network" {
  for_each = local.network_flows

  security_group_id = aws_security_group.this[each.value.to].id
  cidr_ipv4         = each.value.from
  ip_protocol       = "tcp"
  from_port         = each.value.port
  to_port           = each.value.port

  # In a conversion, a public network gets in only once the brokers without logins are gone.
  depends_on = [aws_instance.broker]
}

# Security groups do not filter Amazon's DNS, time and metadata services.
resource "aws_vpc_security_group_egress_rule" "s3" {
  count = local.own_vpc ? 1 : 0

  security_group_id = aws_security_group.this["brokers"].id
  prefix_list_id    = aws_vpc_endpoint.s3[0].prefix_list_id
  ip_protocol       = "tcp"
  from_port         = 443
  to_port           = 443
}

# An existing VPC may have its own resolvers and download servers. Its routes set the limits.
resource "aws_vpc_security_group_egress_rule" "any" {
  count = local.own_vpc ? 0 : 1

  security_group_id = aws_security_group.this["brokers"].id
  cidr_ipv4         = "0.0.0.0/0"
  ip_protocol       = "-1"
}
