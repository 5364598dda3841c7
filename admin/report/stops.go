package report

import "strandline/internal/finding"

// CodeKeepsCrashing marks the finding of a node that has crashed several times within an hour. It does not make the
// cluster unhealthy.
const CodeKeepsCrashing finding.Code = "node-keeps-crashing"

// CodeStoppedByError marks the finding of a node that has told the voters which error stopped it.
const CodeStoppedByError finding.Code = "stopped-by-an-error"
