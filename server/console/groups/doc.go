// Package groups is the console's list of groups, a group's page, and the reset of its
// offsets. The data and the rules are those of `strandline group`.
//
// To show how far behind a group is, a page fetches the first unread record of at most 100 partitions, those
// with the most lag first. It waits for at most 1.5 s. A record in the store costs two GETs, and may show only
// at the next load.
//
// A group without members is marked "lag grows" if it is behind in a partition that got a record in the last five
// minutes. A table's group never has members and gets no such mark.
package groups
