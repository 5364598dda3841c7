variables {
  nodes = { 1 = { host = "a" }, 2 = { host = "b" }, 3 = { host = "c" }, 4 = { host = "d" } }
  store = { bucket = "logs" }
}

run "needs_a_choice" {
  command         = plan
  expect_failures = [var.security]
}

run "refuses_both_choices" {
  command = plan
  variables {
    security = {}
    insecure = true
  }
  expect_failures = [var.security]
}

run "refuses_password_in_url" {
  command = plan
  variables {
    security = {}
    settings = { "console.schema.registry.url" = "https://me:own@registry" }
  }
  expect_failures = [var.settings]
}

run "shared_keys" {
  command = plan
  variables {
    security = { shared = { bucket = "keys", names = ["*.x", "*.y"] } }
  }
  assert {
    condition     = strcontains(output.install_scripts["4"], "\nshared_nodes='1=a:9092,*.x,*.y 2=b:9092 3=c:9092'\n")
    error_message = "Every node should propose the same voters and names."
  }
  assert {
    condition     = length(output.install_scripts["1"]) + 4000 + 1000 < 16384
    error_message = "EC2's user data should have room for the largest settings, a URL and long names."
  }
}

run "begins_with_own_keys" {
  variables {
    security = {}
  }
}

run "stays_secure" {
  command = plan
  variables {
    insecure = true
  }
  expect_failures = [terraform_data.first_security]
}

run "keeps_its_keys" {
  command = plan
  variables {
    security   = { shared = { bucket = "keys", names = [] } }
    convert_to = "secure"
  }
  expect_failures = [terraform_data.first_security]
}

run "converts_only_in_the_named_direction" {
  command = plan
  variables {
    insecure   = true
    convert_to = "secure"
  }
  expect_failures = [var.convert_to]
}

run "opens_on_purpose" {
  command = plan
  variables {
    insecure   = true
    convert_to = "insecure"
  }
}
