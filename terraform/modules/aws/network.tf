# The module's own VPC has no internet or NAT gateway. Its only way out is the S3 endpoint.

locals {
  own_vpc    = var.existing_vpc == null
  vpc_id     = local.own_vpc ? aws_vpc.this[0].id : var.existing_vpc.id
  subnet_ids = local.own_vpc ? aws_subnet.private[*].id : var.existing_vpc.subnet_ids
  zones      = local.own_vpc ? var.zones : data.aws_subnet.existing[*].availability_zone
  subnets    = concat(aws_subnet.private, data.aws_subnet.existing, data.aws_subnet.clients)

  s3_route_table_ids = local.own_vpc ? aws_route_table.private[*].id : var.existing_vpc.s3_endpoint_route_table_ids
}

data "aws_vpc" "existing" {
  count = local.own_vpc ? 0 : 1
  id    = var.existing_vpc.id

  lifecycle {
    postcondition {
      condition     = self.enable_dns_support && self.enable_dns_hostnames
      error_message = "The brokers' names need a private hosted zone. Turn on DNS support and DNS hostnames in the VPC."
    }
  }
}

data "aws_subnet" "existing" {
  count = local.own_vpc ? 0 : length(var.existing_vpc.subnet_ids)
  id    = var.existing_vpc.subnet_ids[count.index]

  lifecycle {
    postcondition {
      condition     = self.vpc_id == data.aws_vpc.existing[0].id
      error_message = "${self.id} belongs to another VPC than existing_vpc.id."
    }
    postcondition {
      condition     = !self.map_public_ip_on_launch
      error_message = "${self.id} assigns public addresses. The brokers have private names only, so use private subnets."
    }
  }
}

# The module does not list the VPC's subnets itself: a caller's depends_on would make their number unknown in a plan.
data "aws_subnet" "clients" {
  count = length(var.client_subnet_ids)
  id    = var.client_subnet_ids[count.index]
}

resource "aws_vpc" "this" {
  count = local.own_vpc ? 1 : 0

  cidr_block           = var.vpc_cidr
  enable_dns_support   = true
  enable_dns_hostnames = true
  tags                 = local.tags

  lifecycle {
    precondition {
      condition     = alltrue([for zone in var.zones : startswith(zone, local.region)])
      error_message = "All zones must be in the provider's region, ${local.region}."
    }
    precondition {
      condition     = can(regex("^(s3://|https://([^/]+\\.)?s3\\.${local.region}\\.amazonaws\\.com(\\.cn)?/)", var.binary.url))
      error_message = "The new VPC has no route to the internet. Copy the binary to a bucket in ${local.region} and give its s3:// URL, or use existing_vpc."
    }
  }
}

resource "aws_subnet" "private" {
  count = length(var.zones)

  vpc_id                  = local.vpc_id
  availability_zone       = var.zones[count.index]
  cidr_block              = cidrsubnet(var.vpc_cidr, 4, count.index)
  map_public_ip_on_launch = false
  tags                    = merge(local.tags, { Name = "${var.name}-${var.zones[count.index]}" })
}

resource "aws_route_table" "private" {
  count = local.own_vpc ? 1 : 0

  vpc_id = local.vpc_id
  tags   = local.tags
}

resource "aws_route_table_association" "private" {
  count = length(var.zones)

  subnet_id      = aws_subnet.private[count.index].id
  route_table_id = aws_route_table.private[0].id
}

resource "aws_vpc_endpoint" "s3" {
  count = length(local.s3_route_table_ids) > 0 ? 1 : 0

  vpc_id            = local.vpc_id
  service_name      = "com.amazonaws.${local.region}.s3"
  vpc_endpoint_type = "Gateway"
  route_table_ids   = local.s3_route_table_ids
  tags              = local.tags

  lifecycle {
    # A caller's depends_on can make the region unknown in a plan, which would replace the endpoint.
    ignore_changes = [service_name]
  }
}

resource "aws_route53_zone" "this" {
  name = local.domain
  tags = local.tags

  vpc {
    vpc_id = local.vpc_id
  }

  lifecycle {
    # Callers may associate the VPCs of their clients.
    ignore_changes = [vpc]
  }
}
