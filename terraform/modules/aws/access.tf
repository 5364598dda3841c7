# Optional ways in: a load balancer for bootstrap, and an endpoint for SSH.

resource "aws_lb" "bootstrap" {
  count = var.load_balancer ? 1 : 0

  name                             = var.name
  load_balancer_type               = "network"
  internal                         = true
  subnets                          = local.subnet_ids
  security_groups                  = [aws_security_group.this["balancer"].id]
  enable_cross_zone_load_balancing = true
  tags                             = local.tags
}

resource "aws_lb_target_group" "bootstrap" {
  count = var.load_balancer ? 1 : 0

  name                 = var.name
  vpc_id               = local.vpc_id
  target_type          = "ip"
  protocol             = "TCP"
  port                 = local.ports.client
  deregistration_delay = 10
  tags                 = local.tags

  health_check {
    protocol            = local.secure ? "HTTPS" : "HTTP"
    port                = local.ports.admin
    path                = "/readyz"
    interval            = 10
    timeout             = 5
    healthy_threshold   = 2
    unhealthy_threshold = 2
  }
}

resource "aws_lb_target_group_attachment" "broker" {
  for_each = toset(var.load_balancer ? keys(local.brokers) : [])

  target_group_arn = aws_lb_target_group.bootstrap[0].arn
  target_id        = aws_instance.broker[each.key].private_ip
  port             = local.ports.client
}

resource "aws_lb_listener" "bootstrap" {
  count = var.load_balancer ? 1 : 0

  load_balancer_arn = aws_lb.bootstrap[0].arn
  protocol          = "TCP"
  port              = local.ports.client
  tags              = local.tags

  default_action {
    type             = "forward"
    target_group_arn = aws_lb_target_group.bootstrap[0].arn
  }
}

resource "aws_ec2_instance_connect_endpoint" "ssh" {
  count = var.ssh_endpoint ? 1 : 0

  subnet_id          = local.subnet_ids[0]
  security_group_ids = [aws_security_group.this["ssh"].id]
  preserve_client_ip = false
  tags               = local.tags
}
