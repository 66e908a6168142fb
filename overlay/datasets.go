package overlay

import (
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/member/report"
	"github.com/chorus-net/chorus/overlay/internal/work/dataset"
)

func init() {
	dataset.PeerOf = func(node any) (*dataset.Peer, error) {
		switch n := node.(*Node); {
		case n == nil:
			return nil, &client.Error{Code: client.CodeUsage, Message: "run a dataset: the node is nil"}
		case n.mesh.AsGuest:
			return nil, &client.Error{Code: client.CodeRefused, Message: "run a dataset: this node is a guest, and only a member can own the run", Fix: "join with the token of a member"}
		default:
			return n.datasets, nil
		}
	}
}

// datasetFigures returns what this peer holds of datasets, for the metrics and the doctor.
func (n *Node) datasetFigures() report.Datasets {
	s := n.datasets.Stats()
	_, files := n.blocks.Size()
	return report.Datasets{
		Budget: s.Budget, Bytes: s.Bytes, Parts: s.Parts, Hits: s.Hits, Misses: s.Misses, Refused: s.Refused, Changed: s.Changed,
		Files: files, Scratch: n.cfg.Scratch,
	}
}
