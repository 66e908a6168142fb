package report

import "github.com/chorus-net/chorus/overlay/internal/ordered"

func (*Reporter) lookAtTables([]ordered.Local) (h holding) { return h }
