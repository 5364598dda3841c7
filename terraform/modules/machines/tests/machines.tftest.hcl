variables {
  nodes = { 1 = { host = "a", rack = "x" }, 2 = { host = "b", rack = "y" }, 3 = { host = "c", rack = "z" } }
  store = { bucket = "logs", prefix = "tier", endpoint = "http://localhost:9000" }

  insecure = true
}

run "three_nodes" {
  command = plan
  assert {
    condition     = contains(split("\n", output.server_properties["2"]), "controller.quorum.voters=1@a:9093,2@b:9093,3@c:9093")
    error_message = "Wrong controller.quorum.voters."
  }
  assert {
    condition     = contains(split("\n", output.server_properties["2"]), "advertised.listeners=PLAINTEXT://b:9092")
    error_message = "Wrong advertised.listeners."
  }
  assert {
    condition     = contains(split("\n", output.server_properties["2"]), "broker.rack=y")
    error_message = "Wrong broker.rack."
  }
  assert {
    condition     = output.bootstrap_servers == "a:9092,b:9092,c:9092" && output.admin_urls["3"] == "http://c:9644"
    error_message = "Wrong addresses."
  }
  assert {
    condition     = output.systemd_unit == file("../../packages/strandline.service")
    error_message = "The unit should be the packages'."
  }
}

run "lowest_ids_vote" {
  command = plan
  variables {
    nodes = { 1 = { host = "a" }, 2 = { host = "b" }, 3 = { host = "c" }, 10 = { host = "d" } }
  }
  assert {
    condition     = contains(split("\n", output.server_properties["10"]), "controller.quorum.voters=1@a:9093,2@b:9093,3@c:9093")
    error_message = "Wrong controller.quorum.voters."
  }
}

run "two_nodes_have_one_voter" {
  command = plan
  variables {
    nodes = { 0 = { host = "a" }, 1 = { host = "b" } }
  }
  assert {
    condition     = contains(split("\n", output.server_properties["1"]), "controller.quorum.voters=0@a:9093")
    error_message = "Wrong controller.quorum.voters."
  }
}

run "aws_has_no_endpoint" {
  command = plan
  variables {
    store = { bucket = "logs", region = "eu-west-1" }
  }
  assert {
    condition     = contains(split("\n", output.server_properties["1"]), "remote.store.url=s3://logs")
    error_message = "Wrong remote.store.url."
  }
  assert {
    condition     = !can(regex("endpoint|path.style", output.server_properties["1"]))
    error_message = "AWS needs neither key."
  }
}

run "refuses_name_as_id" {
  command = plan
  variables {
    nodes = { one = { host = "a" } }
  }
  expect_failures = [var.nodes]
}

run "refuses_host_with_port" {
  command = plan
  variables {
    nodes = { 1 = { host = "a:9092" } }
  }
  expect_failures = [var.nodes]
}

run "refuses_impossible_address" {
  command = plan
  variables {
    nodes = { 1 = { host = "127.0.0.256" } }
  }
  expect_failures = [var.nodes]
}

run "refuses_impossible_name" {
  command = plan
  variables {
    nodes = { 1 = { host = "a..b" } }
  }
  expect_failures = [var.nodes]
}

run "refuses_impossible_port" {
  command = plan
  variables {
    store = { bucket = "logs", endpoint = "http://localhost:99999" }
  }
  expect_failures = [var.store]
}

run "refuses_shared_host" {
  command = plan
  variables {
    nodes = { 1 = { host = "a" }, 2 = { host = "a" } }
  }
  expect_failures = [var.nodes]
}

run "refuses_missing_rack" {
  command = plan
  variables {
    nodes = { 1 = { host = "a", rack = "x" }, 2 = { host = "b" } }
  }
  expect_failures = [var.nodes]
}

run "refuses_even_voters" {
  command = plan
  variables {
    voter_count = 2
  }
  expect_failures = [var.voter_count]
}

run "refuses_more_voters_than_nodes" {
  command = plan
  variables {
    voter_count = 5
  }
  expect_failures = [var.voter_count]
}

run "refuses_password_in_endpoint" {
  command = plan
  variables {
    store = { bucket = "logs", endpoint = "http://me:secret@localhost" }
  }
  expect_failures = [var.store]
}

run "refuses_short_checksum" {
  command = plan
  variables {
    binary = { url = "s3://b/strandline", sha256 = "abc" }
  }
  expect_failures = [var.binary]
}

run "refuses_package" {
  command = plan
  variables {
    binary = { url = "s3://b/strandline.deb", sha256 = "abababababababababababababababababababababababababababababababab" }
  }
  expect_failures = [var.binary]
}

run "refuses_shared_port" {
  command = plan
  variables {
    ports = { admin = 9092 }
  }
  expect_failures = [var.ports]
}

run "refuses_second_line" {
  command = plan
  variables {
    settings = { "log.level" = "info\nnode.id=7" }
  }
  expect_failures = [var.settings]
}

run "refuses_secret" {
  command = plan
  variables {
    settings = { "remote.store.secret.access.key" = "x" }
  }
  expect_failures = [var.settings]
}

run "refuses_derived_key" {
  command = plan
  variables {
    settings = { "log.dirs" = "/tmp" }
  }
  expect_failures = [var.settings]
}

run "refuses_localhost_in_a_cluster" {
  command = plan
  variables {
    nodes = { 1 = { host = "localhost" }, 2 = { host = "b" } }
  }
  expect_failures = [var.nodes]
}

run "refuses_impossible_endpoint" {
  command = plan
  variables {
    store = { bucket = "logs", endpoint = "http://a..b" }
  }
  expect_failures = [var.store]
}

run "refuses_folder_as_binary" {
  command = plan
  variables {
    binary = { url = "s3://b/releases/", sha256 = "abababababababababababababababababababababababababababababababab" }
  }
  expect_failures = [var.binary]
}

run "schema_registry" {
  command = plan
  variables {
    schema_registry = true
  }
  assert {
    condition     = contains(split("\n", output.server_properties["2"]), "schema.registry.listeners=http://0.0.0.0:8081")
    error_message = "The registry should listen."
  }
  assert {
    condition     = output.schema_registry_url == "http://a:8081,http://b:8081,http://c:8081"
    error_message = "Wrong URL."
  }
}

run "google_uses_the_machines_identity" {
  command = plan
  variables {
    store = { url = "gs://logs/tier" }
  }
  assert {
    condition     = regexall("remote\\.store\\..*", output.server_properties["1"]) == tolist(["remote.store.url=gs://logs/tier"])
    error_message = "The URL should be the store's only key."
  }
  assert {
    condition     = output.store_policy == null && strcontains(output.install_scripts["1"], "needs_credentials='false'")
    error_message = "The machine's identity needs no policy of S3 and no access key."
  }
}

run "azure_uses_the_machines_identity" {
  command = plan
  variables {
    store = { url = "azblob://account/logs/tier" }
  }
  assert {
    condition     = regexall("remote\\.store\\..*", output.server_properties["1"]) == tolist(["remote.store.url=azblob://account/logs/tier"])
    error_message = "The URL should be the store's only key."
  }
}

run "no_store" {
  command = plan
  variables {
    store = {}
  }
  expect_failures = [var.store]
}

run "url_beside_bucket" {
  command = plan
  variables {
    store = { url = "gs://logs", bucket = "logs" }
  }
  expect_failures = [var.store]
}

run "url_beside_prefix" {
  command = plan
  variables {
    store = { url = "gs://logs", prefix = "tier" }
  }
  expect_failures = [var.store]
}

run "url_beside_endpoint" {
  command = plan
  variables {
    store = { url = "gs://logs", endpoint = "http://localhost:9000" }
  }
  expect_failures = [var.store]
}

run "url_of_s3" {
  command = plan
  variables {
    store = { url = "s3://logs" }
  }
  expect_failures = [var.store]
}

run "url_without_container" {
  command = plan
  variables {
    store = { url = "azblob://account" }
  }
  expect_failures = [var.store]
}

run "url_with_signature" {
  command = plan
  variables {
    store = { url = "azblob://account/logs?sig=x" }
  }
  expect_failures = [var.store]
}
