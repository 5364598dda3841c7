// Package records is the console's pages that browse, search, follow, export and write
// the records of a topic.
//
// The server keeps nothing between requests: each link carries its position. A search
// reads for about a second, and answers with a page that links to its continuation.
// The script follows these links and moves their rows into the open page. It follows a
// live topic in the same way. So reading ends as soon as the browser stops asking.
//
// A list shows 4 KiB of each value, and a record's own page 2 MiB. A batch that decompresses to more than 32
// MiB is not shown. A search's limit counts bytes as they are fetched or as they decompress, whichever is more.
// Binary data that looks like many schema ids can use up a page's time for the registry.
//
// Following a topic adds up to 50 records a second, keeps 200, and counts the offsets that it skips. A page waits
// at most 3 s for the registry, then shows the bytes and marks a search as incomplete.
//
// An export fails at an unreadable partition, at a schema that its search cannot get, and at a record with over
// 1,000 headers. If a topic is deleted while it is followed, the page waits for a new topic of that name.
package records
