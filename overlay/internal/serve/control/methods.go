package control

import (
	"context"
	"slices"
	"time"

	"github.com/chorus-net/chorus/internal/backupfmt"
	"github.com/chorus-net/chorus/internal/chunk"
	"github.com/chorus-net/chorus/internal/rpc"
	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/overlay/client"
)

// methods lists the calls that can be made. The role is the one that a guest needs for a call.
// RoleControl means that no guest can make it: only the peer's owner has that role, who may make all
// calls.
//
// Operations on keys run inTime, since they wait for other peers.
func (d *Handlers) methods() []method {
	s, c := d.server, d.server.calls
	return slices.Concat([]method{
		// Keys and registers.
		answers(d, wire.MethodCtlPut, rpc.Spec{Name: "put", Role: rpc.RoleMember, MaxBytes: MaxPutRequest}, inTime(d.put)),
		answers(d, wire.MethodCtlGet, rpc.Spec{Name: "get", Role: rpc.RoleRead}, inTime(d.get)),
		answers(d, wire.MethodCtlDel, rpc.Spec{Name: "del", Role: rpc.RoleMember}, inTime(forward(func(ctx context.Context, in wire.ControlPut) (any, error) {
			return c.Delete(ctx, in.Key, putOptions(in)...)
		}))),
		answers(d, wire.MethodCtlList, rpc.Spec{Name: "list", Role: rpc.RoleRead}, inTime(forward(func(ctx context.Context, in wire.ControlList) (any, error) {
			return c.List(ctx, in.Prefix, in.After, in.Limit)
		}))),
		answers(d, wire.MethodCtlSwap, rpc.Spec{Name: "swap", Role: rpc.RoleMember, MaxBytes: MaxPutRequest}, inTime(d.swap)),
		answers(d, wire.MethodCtlRegister, rpc.Spec{Name: "register", Role: rpc.RoleRead}, inTime(d.readRegister)),
		answers(d, wire.MethodCtlSetRegister, rpc.Spec{Name: "setregister", Role: rpc.RoleMember, MaxBytes: MaxPutRequest}, inTime(d.setRegister)),
		answers(d, wire.MethodCtlRegisters, rpc.Spec{Name: "registers", Role: rpc.RoleRead}, inTime(forward(func(ctx context.Context, in wire.ControlList) (any, error) {
			return c.Registers(ctx, in.Prefix, in.After, in.Limit)
		}))),
		answers(d, wire.MethodCtlCount, rpc.Spec{Name: "count", Role: rpc.RoleMember}, inTime(forward(func(ctx context.Context, in wire.ControlCount) (any, error) {
			sum, err := c.Count(ctx, in.Key, in.By)
			return wire.ControlCount{By: sum}, outcomeCode(err)
		}))),
		answers(d, wire.MethodCtlTxn, rpc.Spec{Name: "txn", Role: rpc.RoleMember, MaxBytes: MaxPutRequest}, inTime(forward(c.Txn))),

		// Namespaces.
		answers(d, wire.MethodCtlNamespace, rpc.Spec{Name: "namespace", Role: rpc.RoleRead}, forward(func(ctx context.Context, in wire.ControlName) (any, error) {
			return c.Namespace(ctx, in.ID)
		})),
		answers(d, wire.MethodCtlNamespaces, rpc.Spec{Name: "namespaces", Role: rpc.RoleRead}, forward(func(ctx context.Context, in wire.ControlList) (any, error) {
			return c.Namespaces(ctx, in.After, in.Limit)
		})),
		answers(d, wire.MethodCtlSetNamespace, rpc.Spec{Name: "setnamespace", Role: rpc.RoleMember}, forward(c.SetNamespace)),
		answers(d, wire.MethodCtlChangeNamespace, rpc.Spec{Name: "changenamespace", Role: rpc.RoleMember}, forward(func(ctx context.Context, in wire.ControlChange[client.Namespace]) (any, error) {
			return c.ChangeNamespace(ctx, in.To, in.Names...)
		})),
		answers(d, wire.MethodCtlGrant, rpc.Spec{Name: "grant", Role: rpc.RoleControl}, forward(c.Grant)),

		// Jobs.
		answers(d, wire.MethodCtlSubmit, rpc.Spec{Name: "submit", Role: rpc.RoleSubmit, MaxBytes: wire.MaxControl}, d.submit),
		answers(d, wire.MethodCtlInputs, rpc.Spec{Name: "inputs", Role: rpc.RoleControl, MaxBytes: wire.MaxControl}, d.inputs),
		answers(d, wire.MethodCtlSubmitInputs, rpc.Spec{Name: "submitinputs", Role: rpc.RoleControl, MaxBytes: wire.MaxControl}, d.submitInputs),
		answers(d, wire.MethodCtlJob, rpc.Spec{Name: "job", Role: rpc.RoleSubmit}, forward(d.job)),
		answers(d, wire.MethodCtlJobs, rpc.Spec{Name: "jobs", Role: rpc.RoleSubmit}, forward(noInput(c.Jobs))),
		answers(d, wire.MethodCtlWait, rpc.Spec{Name: "wait", Role: rpc.RoleSubmit}, inTime(forward(d.wait))),
		answers(d, wire.MethodCtlResults, rpc.Spec{Name: "results", Role: rpc.RoleSubmit}, inTime(forward(d.results))),
		answers(d, wire.MethodCtlCancel, rpc.Spec{Name: "cancel", Role: rpc.RoleSubmit}, forward(d.cancelJob)),

		// The ring and its peers.
		answers(d, wire.MethodCtlRing, rpc.Spec{Name: "ring", Role: rpc.RoleRead}, forward(noInput(c.Ring))),
		answers(d, wire.MethodCtlTop, rpc.Spec{Name: "top", Role: rpc.RoleSubmit}, forward(noInput(c.Top))),
		answers(d, wire.MethodCtlTimes, rpc.Spec{Name: "times", Role: rpc.RoleControl}, forward(noInput(c.Times))),
		answers(d, wire.MethodCtlRuns, rpc.Spec{Name: "runs", Role: rpc.RoleControl}, memberOnly(s, "see what peers ran", forward(s.report.Runs))),
		answers(d, wire.MethodCtlOverview, rpc.Spec{Name: "overview", Role: rpc.RoleControl}, memberOnly(s, "see all peers", forward(noInput(s.report.Overview)))),
		answers(d, wire.MethodCtlSample, rpc.Spec{Name: "sample", Role: rpc.RoleControl}, memberOnly(s, "measure replicas", forward(d.sample))),
		answers(d, wire.MethodCtlTrace, rpc.Spec{Name: "trace", Role: rpc.RoleRead}, forward(func(ctx context.Context, in wire.ControlGet) (any, error) {
			return c.Trace(ctx, in.Key)
		})),
		answers(d, wire.MethodCtlLookup, rpc.Spec{Name: "lookup", Role: rpc.RoleMember}, forward(c.Lookups)),
		answers(d, wire.MethodCtlPing, rpc.Spec{Name: "ping", Role: rpc.RoleControl}, forward(func(ctx context.Context, in wire.ControlName) (any, error) {
			return s.report.Ping(ctx, in.ID)
		})),
		answers(d, wire.MethodCtlStatus, rpc.Spec{Name: "status", Role: rpc.RoleControl}, forward(noInput(c.Status))),
		answers(d, wire.MethodCtlDoctor, rpc.Spec{Name: "doctor", Role: rpc.RoleControl}, forward(noInput(c.Doctor))),
		answers(d, wire.MethodCtlPeers, rpc.Spec{Name: "peers", Role: rpc.RoleControl}, forward(noInput(c.Peers))),
		answers(d, wire.MethodCtlHealth, rpc.Spec{Name: "health", Role: rpc.RoleControl}, forward(noInput(c.Health))),

		// Who is in the ring.
		answers(d, wire.MethodCtlInvite, rpc.Spec{Name: "invite", Role: rpc.RoleControl}, forward(s.access.Invite)),
		answers(d, wire.MethodCtlRevoke, rpc.Spec{Name: "revoke", Role: rpc.RoleControl}, forward(func(ctx context.Context, in wire.ControlName) (any, error) {
			return s.access.Revoke(ctx, in.ID)
		})),
		answers(d, wire.MethodCtlRotate, rpc.Spec{Name: "rotate", Role: rpc.RoleControl}, forward(func(ctx context.Context, in wire.ControlRotate) (any, error) {
			return s.access.RotateKey(ctx, time.Duration(in.OverlapMs)*time.Millisecond)
		})),
		answers(d, wire.MethodCtlForget, rpc.Spec{Name: "forget", Role: rpc.RoleControl}, forward(c.Forget)),
		answers(d, wire.MethodCtlForgetPlan, rpc.Spec{Name: "forget.plan", Role: rpc.RoleControl}, forward(func(ctx context.Context, in client.ForgetAllSpec) (any, error) {
			return c.PlanForget(ctx, in.Peers...)
		})),
		answers(d, wire.MethodCtlForgetAll, rpc.Spec{Name: "forget.all", Role: rpc.RoleControl}, forward(c.ForgetAll)),
		// The peer closes behind the answer: Close waits for this handler, and sends what it returned
		// before the socket goes.
		answers(d, wire.MethodCtlLeave, rpc.Spec{Name: "leave", Role: rpc.RoleControl}, forward(s.Leave)),
	}, d.chunkMethods(), d.mapReduceMethods(), d.lockMethods(), d.tableMethods(), d.watchMethods(), d.backupMethods())
}

// chunkMethods are those of large values. The client cuts a value into chunks, and puts it together
// again. The peer keeps nothing between two of these calls, so a guest hands them on as they are.
func (d *Handlers) chunkMethods() []method {
	list := []method{
		answers(d, wire.MethodCtlBegin, rpc.Spec{Name: "begin", Role: rpc.RoleMember}, forward(d.begin)),
		answers(d, wire.MethodCtlPutChunk, rpc.Spec{Name: "putchunk", Role: rpc.RoleMember, MaxBytes: chunk.Size + rpc.DefaultMaxBytes}, d.putChunk),
		answers(d, wire.MethodCtlCommit, rpc.Spec{Name: "commit", Role: rpc.RoleMember, MaxBytes: MaxPutRequest}, d.commit),
		answers(d, wire.MethodCtlOpen, rpc.Spec{Name: "open", Role: rpc.RoleRead}, d.open),
		answers(d, wire.MethodCtlGetChunk, rpc.Spec{Name: "getchunk", Role: rpc.RoleRead}, d.getChunk),
	}
	if d.server.mesh.AsGuest {
		for i := range list {
			list[i].handle = d.server.guest.Relay
		}
	}
	return list
}

// backupMethods are those by which a client makes a backup, and restores one. A client may stop at any time:
// what the peer keeps for it lapses.
func (d *Handlers) backupMethods() []method {
	const backs, restores = "make a backup", "restore a backup"
	return []method{
		answers(d, wire.MethodCtlBackup, rpc.Spec{Name: "backup", Role: rpc.RoleControl}, memberOnly(d.server, backs, forward(noInput(d.backup)))),
		answers(d, wire.MethodCtlBackupPage, rpc.Spec{Name: "backuppage", Role: rpc.RoleControl}, memberOnly(d.server, backs, d.backupPage)),
		answers(d, wire.MethodCtlBackupChunk, rpc.Spec{Name: "backupchunk", Role: rpc.RoleControl}, memberOnly(d.server, backs, d.backupChunk)),
		answers(d, wire.MethodCtlRestore, rpc.Spec{Name: "restore", Role: rpc.RoleControl}, memberOnly(d.server, restores, forward(d.restore))),
		answers(d, wire.MethodCtlRestoreBlock, rpc.Spec{Name: "restoreblock", Role: rpc.RoleControl, MaxBytes: backupfmt.MaxBlock + rpc.DefaultMaxBytes}, memberOnly(d.server, restores, d.RestoreBlock)),
		answers(d, wire.MethodCtlBackupOrdered, rpc.Spec{Name: "backupordered", Role: rpc.RoleControl}, memberOnly(d.server, backs, d.backupOrdered)),
		answers(d, wire.MethodCtlRestoreOrdered, rpc.Spec{Name: "restoreordered", Role: rpc.RoleControl, MaxBytes: backupfmt.MaxBlock + rpc.DefaultMaxBytes}, memberOnly(d.server, restores, d.restoreOrdered)),
		answers(d, wire.MethodCtlRun, rpc.Spec{Name: "run", Role: rpc.RoleControl, MaxBytes: MaxPutRequest}, memberOnly(d.server, backs, forward(d.run))),
		answers(d, wire.MethodCtlRestoreBegin, rpc.Spec{Name: "restorebegin", Role: rpc.RoleControl}, memberOnly(d.server, restores, forward(d.beginNamespace))),
		answers(d, wire.MethodCtlRestoreKeys, rpc.Spec{Name: "restorekeys", Role: rpc.RoleControl, MaxBytes: backupfmt.MaxBlock + rpc.DefaultMaxBytes}, memberOnly(d.server, restores, d.restoreKeys)),
		answers(d, wire.MethodCtlRestorePublish, rpc.Spec{Name: "restorepublish", Role: rpc.RoleControl}, memberOnly(d.server, restores, forward(d.publishNamespace))),
	}
}
