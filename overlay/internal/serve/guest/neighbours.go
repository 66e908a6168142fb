package guest

import (
	"context"

	passes "github.com/chorus-net/chorus/bootstrap/pass"
	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/member/report"
)

// Pass tells what this peer's pass allows. Package access implements it.
type Pass interface {
	Role() passes.Role
}

// Doctor makes the checks that guests share with members. Package report implements it.
type Doctor interface {
	VisitPeer(ctx context.Context, id chord.PeerID) report.Visit
	CheckDoor(visits []report.Visit) client.Check
}
