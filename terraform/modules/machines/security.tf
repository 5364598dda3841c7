# Remembers how the cluster began, and fails a plan that would convert it by accident. A state of
# release 0.15 has no such record, so install.sh also compares the choice with the machine's data.
resource "terraform_data" "first_security" {
  input = !local.secure ? "insecure" : local.shared == null ? "own keys" : "shared keys"

  lifecycle {
    ignore_changes = [input]

    postcondition {
      condition     = self.input != "insecure" || !local.secure || var.convert_to != null
      error_message = "This cluster began without logins. To keep that, set insecure = true, or secure = false in the example own-machines. To secure it, or if you have done so, see convert_to in docs/terraform.md."
    }
    postcondition {
      condition     = self.input == "insecure" || local.secure || var.convert_to != null
      error_message = "This cluster began with logins, and this plan would open it to everybody. Remove insecure = true, or set secure = true in the example own-machines. To open it, or if you have done so, see convert_to in docs/terraform.md."
    }
    postcondition {
      condition     = self.input != "own keys" || local.shared == null
      error_message = "This cluster has keys of your own, and its brokers would refuse new ones. Restore security_url."
    }
  }
}
