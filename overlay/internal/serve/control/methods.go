package control

import (
	"context"
	"slices"
	"time"

	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/overlay/client"
)

// methods returns the handlers of all calls: one for each row in package wire. Keys and other subjects that have
// a file of their own list their handlers there.
func (d *Handlers) methods() []method {
	s, c := d.server, d.server.calls
	return slices.Concat([]method{
		// Namespaces.
		answers(d, wire.MethodCtlNamespace, forward(func(ctx context.Context, in wire.ControlName) (any, error) {
			return c.Namespace(ctx, in.ID)
		})),
		answers(d, wire.MethodCtlNamespaces, forward(func(ctx context.Context, in wire.ControlList) (any, error) {
			return c.Namespaces(ctx, string(in.After), in.Limit)
		})),
		answers(d, wire.MethodCtlNamespaceSize, byName(d.namespaceSize)),
		answers(d, wire.MethodCtlSetNamespace, forward(c.SetNamespace)),
		answers(d, wire.MethodCtlChangeNamespace, forward(func(ctx context.Context, in wire.ControlChange[client.Namespace]) (any, error) {
			return c.ChangeNamespace(ctx, in.To, in.Names...)
		})),
		answers(d, wire.MethodCtlGrant, forward(c.Grant)),

		// Jobs.
		answers(d, wire.MethodCtlSubmit, d.submit),
		answers(d, wire.MethodCtlInputs, d.inputs),
		answers(d, wire.MethodCtlSubmitInputs, d.submitInputs),
		answers(d, wire.MethodCtlSubmitNeeds, d.submit),
		answers(d, wire.MethodCtlSubmitInputsNeeds, d.submitInputs),
		answers(d, wire.MethodCtlJob, forward(d.job)),
		answers(d, wire.MethodCtlJobs, forward(noInput(c.Jobs))),
		answers(d, wire.MethodCtlWait, inTime(forward(d.wait))),
		answers(d, wire.MethodCtlResults, inTime(forward(d.results))),
		answers(d, wire.MethodCtlLogs, inTime(forward(c.LogsPart))),
		answers(d, wire.MethodCtlCancel, forward(d.cancelJob)),

		// The ring and its peers.
		answers(d, wire.MethodCtlRing, forward(noInput(c.Ring))),
		answers(d, wire.MethodCtlTop, forward(noInput(c.Top))),
		answers(d, wire.MethodCtlTimes, forward(noInput(c.Times))),
		answers(d, wire.MethodCtlRuns, forward(s.report.Runs)),
		answers(d, wire.MethodCtlOverview, forward(noInput(s.report.Overview))),
		answers(d, wire.MethodCtlSample, forward(d.sample)),
		answers(d, wire.MethodCtlTrace, forward(func(ctx context.Context, in wire.ControlGet) (any, error) {
			return c.Trace(ctx, in.Key)
		})),
		answers(d, wire.MethodCtlLookup, forward(c.Lookups)),
		answers(d, wire.MethodCtlPing, forward(func(ctx context.Context, in wire.ControlName) (any, error) {
			return s.report.Ping(ctx, in.ID)
		})),
		answers(d, wire.MethodCtlStatus, forward(noInput(c.Status))),
		answers(d, wire.MethodCtlDoctor, forward(noInput(c.Doctor))),
		answers(d, wire.MethodCtlPeers, forward(noInput(c.Peers))),
		answers(d, wire.MethodCtlHealth, forward(noInput(c.Health))),
		answers(d, wire.MethodCtlReady, forward(noInput(func(ctx context.Context) (client.Readiness, error) {
			why := s.Waiting(ctx)
			return client.Readiness{Ready: why == "", Why: why}, nil
		}))),
		answers(d, wire.MethodCtlVerify, forward(func(ctx context.Context, in wire.ControlVerify) (any, error) {
			return s.Scrubber.Verify(ctx, in, s.report.Away)
		})),
		answers(d, wire.MethodCtlWeight, forward(noInput(s.ring.ReportWeight))),
		answers(d, wire.MethodCtlSetWeight, forward(s.ring.SetWeight)),

		// Who is in the ring.
		answers(d, wire.MethodCtlInvite, forward(s.access.Invite)),
		answers(d, wire.MethodCtlRevoke, forward(func(ctx context.Context, in wire.ControlName) (any, error) {
			return s.access.Revoke(ctx, in.ID)
		})),
		answers(d, wire.MethodCtlRotate, forward(func(ctx context.Context, in wire.ControlRotate) (any, error) {
			return s.access.RotateKey(ctx, time.Duration(in.OverlapMs)*time.Millisecond)
		})),
		answers(d, wire.MethodCtlPromote, forward(s.access.Promote)),
		answers(d, wire.MethodCtlDemote, forward(func(ctx context.Context, in client.PromoteSpec) (any, error) {
			return s.access.Demote(ctx, in.Peers)
		})),
		answers(d, wire.MethodCtlLost, forward(noInput(s.report.Lost))),
		answers(d, wire.MethodCtlAcceptLoss, forward(noInput(s.report.AcceptLoss))),
		answers(d, wire.MethodCtlRisks, forward(s.report.Risks)),
		answers(d, wire.MethodCtlForget, forward(c.Forget)),
		answers(d, wire.MethodCtlForgetPlan, forward(func(ctx context.Context, in client.ForgetAllSpec) (any, error) {
			return c.PlanForget(ctx, in.Peers...)
		})),
		answers(d, wire.MethodCtlForgetAll, forward(c.ForgetAll)),
		// The peer closes behind the answer: Close waits for this handler, and sends what it returned
		// before the socket goes.
		answers(d, wire.MethodCtlLeave, forward(s.leave)),
	}, d.keyMethods(), d.mapReduceMethods(), d.listMethods(), d.lockMethods(), d.tableMethods(), d.watchMethods(), d.backupMethods())
}

// backupMethods are those by which a client makes a backup, and restores one. A client may stop at any time:
// what the peer keeps for it lapses.
func (d *Handlers) backupMethods() []method {
	backups := d.server.backups
	return []method{
		answers(d, wire.MethodCtlBackup, forward(noInput(d.backup))),
		answers(d, wire.MethodCtlBackupPage, d.backupPage),
		answers(d, wire.MethodCtlBackupChunk, d.backupChunk),
		answers(d, wire.MethodCtlRestore, forward(d.restore)),
		answers(d, wire.MethodCtlRestoreBlock, d.RestoreBlock),
		answers(d, wire.MethodCtlBackupOrdered, d.backupOrdered),
		answers(d, wire.MethodCtlRestoreOrdered, d.restoreOrdered),
		answers(d, wire.MethodCtlRun, forward(backups.Run)),
		answers(d, wire.MethodCtlRestoreBegin, forward(backups.BeginNamespace)),
		answers(d, wire.MethodCtlRestoreKeys, d.restoreKeys),
		answers(d, wire.MethodCtlRestorePublish, forward(backups.PublishNamespace)),
		answers(d, wire.MethodCtlSalvage, func(ctx context.Context, in wire.ControlSalvage, body []byte) (any, []byte, error) {
			out, err := backups.Salvage(ctx, in, body)
			return out, nil, err
		}),
		answers(d, wire.MethodCtlImport, d.importStep),
	}
}
