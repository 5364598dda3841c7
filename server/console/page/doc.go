// Package page is the console's frame: the layout, the style sheet, the shared script,
// tables that sort, filter and page, and the boxes for errors and commands. It opens no
// connection.
//
// Every form that acts has the template "once", and passes ActOnce. The kept outcomes are the
// only state of the console's pages. An outcome may show its form again, which forms.js keeps from
// the second click of a double click. A form that acts on a topic also carries the topic's id.
//
// Markup holds no inline script or style, because the content security policy forbids both.
// Pictures are SVG with attributes and classes. Text from users passes the template function
// shown or prose, which make control and bidirectional characters visible.
package page
