package state

import (
	"strandline/metadata/command"
	"strandline/metadata/image"
)

// Preview follows commands in memory, and changes no State. It does not notice that the catalog would refuse one.
type Preview struct {
	Image   *image.Image
	History History
}

// Preview returns a Preview that begins at the last applied command. Apply must not run meanwhile.
func (s *State) Preview() *Preview { return &Preview{Image: s.Image(), History: s.History()} }

// Apply follows the next command. It fails if the command cannot be understood.
func (p *Preview) Apply(index, term uint64, data []byte) error {
	c, err := command.Decode(data)
	if err != nil {
		return err
	}
	img, _, err := p.Image.Apply(image.Position{Index: index, Term: term}, c)
	refused := isRefusal(err)
	if refused {
		img = p.Image.WithRaftIndex(index)
	} else if err != nil {
		return err
	}
	p.Image = img
	p.History = p.History.withCommand(img, data, refused)
	return nil
}
