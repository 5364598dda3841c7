package doctor

// checkMetadataDir finds the nodes whose files name only the logs' directories, as Kafka's own file does.
func (e *examination) checkMetadataDir() {
	f := Finding{
		Code: codeMetadataApart,
		Text: "log.dirs is set but metadata.log.dir is not, so the metadata is in ./data/metadata under the working " +
			"directory. If a new container or machine lacks that folder, the node cannot serve its logs.",
		Remedy: "Stop the node, move that folder to a disk that lasts, and set metadata.log.dir to its path.",
	}
	for _, n := range e.nodesWithConfig() {
		file := n.Config.Static
		if (file["log.dirs"] != "" || file["log.dir"] != "") && file["metadata.log.dir"] == "" {
			f.Nodes = append(f.Nodes, n.ID)
		}
	}
	e.add(f)
}
