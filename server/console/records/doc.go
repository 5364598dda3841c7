// Package records is the console's pages that browse, search, follow, export and write
// the records of a topic.
//
// The server keeps nothing between requests: each link carries its position. A search
// reads for about a second, and answers with a page that links to its continuation.
// The script follows these links and moves their rows into the open page. It follows a
// live topic in the same way. So reading ends as soon as the browser stops asking.
package records
