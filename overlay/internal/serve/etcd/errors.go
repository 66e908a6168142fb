package etcd

import (
	"context"
	"errors"
	"strings"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/serve/members"
	"github.com/chorus-net/chorus/store/mvcc"
)

// known maps our errors to etcd's. Its clients match errors by their text.
var known = []struct{ ours, etcds error }{
	{mvcc.ErrCompacted, rpctypes.ErrGRPCCompacted},
	{mvcc.ErrFutureRevision, rpctypes.ErrGRPCFutureRev},
	{mvcc.ErrEmptyKey, rpctypes.ErrGRPCEmptyKey},
	{mvcc.ErrKeyNotFound, rpctypes.ErrGRPCKeyNotFound},
	{mvcc.ErrValueProvided, rpctypes.ErrGRPCValueProvided},
	{mvcc.ErrLeaseProvided, rpctypes.ErrGRPCLeaseProvided},
	{mvcc.ErrTooManyOps, rpctypes.ErrGRPCTooManyOps},
	{mvcc.ErrDuplicateKey, rpctypes.ErrGRPCDuplicateKey},
	{mvcc.ErrNoSpace, rpctypes.ErrGRPCNoSpace},
	{mvcc.ErrTooLarge, rpctypes.ErrGRPCRequestTooLarge},
	{mvcc.ErrLeaseNotFound, rpctypes.ErrGRPCLeaseNotFound},
	{mvcc.ErrLeaseExists, rpctypes.ErrGRPCLeaseExist},
	{mvcc.ErrBadTTL, rpctypes.ErrGRPCLeaseTTLTooLarge},
	{mvcc.ErrCorrupt, rpctypes.ErrGRPCCorrupt},
	{mvcc.ErrLost, rpctypes.ErrGRPCCorrupt},
	{client.ErrClosed, rpctypes.ErrGRPCStopped},
	{members.ErrNoLeader, rpctypes.ErrGRPCNoLeader},
	// Not ErrGRPCNoLeader, which would end all of the client's watches.
	{client.ErrQuorum, rpctypes.ErrGRPCTimeout},
	{&client.Error{Code: client.CodeNoAnswer}, rpctypes.ErrGRPCTimeout},
	{&client.Error{Code: client.CodeUnknownOutcome}, rpctypes.ErrGRPCTimeout},
	{&client.Error{Code: client.CodeDiskFull}, rpctypes.ErrGRPCNoSpace},
	{&client.Error{Code: client.CodeQuotaExceeded}, rpctypes.ErrGRPCNoSpace},
	{&client.Error{Code: client.CodeOverloaded}, rpctypes.ErrGRPCRequestTooManyRequests},
	{&client.Error{Code: client.CodeNotInvited}, rpctypes.ErrGRPCPermissionDenied},
	{&client.Error{Code: client.CodeRefused}, rpctypes.ErrGRPCPermissionDenied},
}

// own has the codes of errors that etcd does not know. Their text says what to do.
var own = []struct {
	err  error
	code codes.Code
}{
	{mvcc.ErrBadCommand, codes.InvalidArgument},
	{mvcc.ErrTooManyLeases, codes.ResourceExhausted},
	{mvcc.ErrLeaseFull, codes.ResourceExhausted},
	{&client.Error{Code: client.CodeValueTooLarge}, codes.ResourceExhausted},
	{mvcc.ErrTokenLost, codes.FailedPrecondition},
	{mvcc.ErrGuarded, codes.FailedPrecondition},
	{&client.Error{Code: client.CodeWrongClass}, codes.FailedPrecondition},
	{&client.Error{Code: client.CodeBadKey}, codes.InvalidArgument},
}

// reply converts an error to a gRPC status. The default is Unavailable, after which clients retry reads but not writes, whose
// outcome may be unknown.
func reply(err error) error {
	if err == nil {
		return nil
	}
	if _, ok := status.FromError(err); ok {
		return err
	}
	if errors.Is(err, context.Canceled) || errors.Is(err, context.DeadlineExceeded) {
		return status.FromContextError(err).Err()
	}
	if e := (*client.Error)(nil); errors.As(err, &e) && e.Code == client.CodeNotAvailable { // it names older peers
		return status.Error(codes.FailedPrecondition, "etcdserver: "+e.Error())
	}
	for _, k := range known {
		if errors.Is(err, k.ours) {
			return k.etcds
		}
	}
	for _, o := range own {
		if errors.Is(err, o.err) {
			return status.Error(o.code, withFix(err))
		}
	}
	return status.Error(codes.Unavailable, "etcdserver: "+err.Error())
}

// withFix returns the text of an error with its remedy, for which etcd's protocol has no field.
func withFix(err error) string {
	if e := (*client.Error)(nil); errors.As(err, &e) && e.Fix != "" && !strings.Contains(err.Error(), e.Fix) {
		return err.Error() + ": " + e.Fix
	}
	return err.Error()
}
