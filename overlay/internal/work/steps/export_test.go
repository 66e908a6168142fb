package steps

import (
	"context"
	"os"
	"path/filepath"

	"github.com/chorus-net/chorus/compute"
	"github.com/chorus-net/chorus/overlay/client"
)

// ShownSteps returns the steps of a durable run as peer job show asks for them: without the outputs of tasks.
func (s *Steps) ShownSteps(ctx context.Context, id compute.ID) ([]client.StepStats, error) {
	j, err := s.job.ShowDurable(ctx, id, client.JobQuery{ID: id.String(), Bare: true})
	return j.Steps, err
}

// Older marks a plan as one in which older peers may take part.
func (p *Plan) Older() { p.older = true }

// JournalFiles returns how many files the head of a durable run's journal lists, as the first owner has saved it.
func (s *Steps) JournalFiles(ctx context.Context, id compute.ID) (int, error) {
	head, err := s.readHead(ctx, id, 1)
	return len(head.Saved), err
}

// Held returns of how many steps the peer has blocks, and their bytes.
func (s *Steps) Held() (spaces int, bytes int64) { return s.blocks.Size() }

// Damage changes a byte in each block file of the peer for which pick returns true.
func (s *Steps) Damage(pick func() bool) {
	dir, _ := s.blocks.Dir()
	files, _ := os.ReadDir(dir)
	for _, f := range files {
		if file, err := os.OpenFile(filepath.Join(dir, f.Name()), os.O_RDWR, 0); err == nil {
			b := make([]byte, 1)
			if _, err := file.ReadAt(b, 0); err == nil && pick() {
				file.WriteAt([]byte{b[0] + 1}, 0)
			}
			file.Close()
		}
	}
}
