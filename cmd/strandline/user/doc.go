// Package user is `strandline user`: it sets the passwords of SCRAM users, lists the
// users and deletes them. A password is never an argument, and is never printed or sent.
package user
