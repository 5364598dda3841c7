package image

import "strandline/metadata/config"

// ProtectionLevel is the metadata format version needed for the topic key deletion.protection, which an older node would ignore.
// The cluster is upgraded to it when a topic first gets that key.
const ProtectionLevel = AttachLevel

// ProtectionUnsupportedReason says why no topic can have deletion.protection yet, or "".
func (i *Image) ProtectionUnsupportedReason() string {
	return i.levelUnsupportedReason(config.ProtectionKey+" needs", ProtectionLevel)
}

// Protected reports whether the topic has deletion.protection=true.
func (t *Topic) Protected() bool { return config.IsProtected(t.Configs) }
