// Package upload puts a segment object into the store within a deadline, which
// stretches on a slow link. Segments, imports and rewrites all go this way.
//
// An upload needs a deadline because the catalog may forget its intent only when
// the object can no longer arrive. A Tracker can tell that sooner. Downloads have no deadline:
// each request has the limits of objstore.Guard, and resumes where it broke off.
//
// May not touch: the catalog. Goroutines: none.
package upload
