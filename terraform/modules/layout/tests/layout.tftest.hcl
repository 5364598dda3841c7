variables {
  zones  = ["a", "b", "c"]
  domain = "orders.internal"
}

run "one_per_zone" {
  command = plan
  assert {
    condition     = [for b in output.brokers : b.zone] == ["a", "b", "c"]
    error_message = "Each zone should have one broker."
  }
  assert {
    condition     = output.brokers["2"].host == "broker-2.orders.internal"
    error_message = "Wrong name."
  }
}

run "more_brokers_move_none" {
  command = plan
  variables {
    broker_count = 7
  }
  assert {
    condition     = join("", [for b in output.brokers : "${b.zone}${b.zone_index}"]) == "a0b1c2a0b1c2a0"
    error_message = "The zones should take the brokers in turn."
  }
}

run "names_the_networks_of_its_zones" {
  command = plan
  variables {
    subnets = [
      { zone = "b", cidr = "10.0.1.0/24" },
      { zone = "a", cidr = "10.0.9.0/24" },
      { zone = "a", cidr = "10.0.0.0/24" },
      { zone = "b", cidr = "10.0.1.0/24" },
      { zone = "c", cidr = "" },
      { zone = "d", cidr = "10.0.3.0/24" },
    ]
  }
  assert {
    condition     = output.zone_networks == "a=10.0.0.0/24,a=10.0.9.0/24,b=10.0.1.0/24"
    error_message = "Each IPv4 subnet in a zone of the brokers should be listed once, in order."
  }
}

run "refuses_no_zone" {
  command = plan
  variables {
    zones = []
  }
  expect_failures = [var.zones]
}

run "refuses_repeated_zone" {
  command = plan
  variables {
    zones = ["a", "a"]
  }
  expect_failures = [var.zones]
}

run "refuses_no_broker" {
  command = plan
  variables {
    broker_count = 0
  }
  expect_failures = [var.broker_count]
}

run "refuses_fraction" {
  command = plan
  variables {
    broker_count = 2.5
  }
  expect_failures = [var.broker_count]
}

run "refuses_final_dot" {
  command = plan
  variables {
    domain = "orders.internal."
  }
  expect_failures = [var.domain]
}
