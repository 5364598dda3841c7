package archive

import (
	"context"
	"fmt"
	"time"

	"strandline/metadata/image"
	"strandline/metadata/request"
)

// levelNoteEvery is how often the log says that objects go without their key index.
const levelNoteEvery = 10 * time.Minute

// mayIndexKeys reports whether a replica's next object gets a key index. A broker's file can ask for that without the
// controller's knowledge, so the first upload raises the format level. While a node lacks the level, uploads go on
// without the index: they are the topic's backup.
func (a *Archiver) mayIndexKeys(ctx context.Context, r Replica) (bool, error) {
	if !r.Settings().KeyIndex {
		return false, nil
	}
	raise, refusal := a.cfg.Image().KeyIndexLevelRecords()
	if refusal != nil && a.levelNotes.Allow("", levelNoteEvery) {
		a.cfg.Logger.Warn("objects are uploaded without a key index until all nodes support it", "error", refusal)
	}
	if len(raise) == 0 {
		return refusal == nil, nil
	}
	err := a.submit(ctx, request.UpdateFeatures{Updates: []request.FeatureUpdate{
		{Name: image.VersionFeature, Level: image.NewestLevel, Type: request.FeatureUpgrade},
	}})
	if err != nil {
		return false, fmt.Errorf("raise the format level for the key index: %w", err)
	}
	return true, nil
}
