package main

import (
	"context"
	"fmt"
	"strings"

	"github.com/chorus-net/chorus/overlay/client"
)

// idDigits is the length of a job's ID, in hex digits.
const idDigits = 32

// fullID returns the ID of a job from what was typed: the whole ID, or its beginning if no other job that
// this peer knows begins so.
func fullID(ctx context.Context, cl *client.Client, name string) (string, error) {
	if len(name) == idDigits {
		return name, nil // it may be a durable job that this peer does not know yet
	}
	jobs, err := cl.Jobs(ctx)
	if err != nil {
		return "", err
	}
	var found []string
	for _, j := range jobs {
		if name != "" && strings.HasPrefix(j.ID, name) {
			found = append(found, j.ID)
		}
	}
	switch len(found) {
	case 1:
		return found[0], nil
	case 0:
		return "", &client.Error{Code: client.CodeUsage, Message: fmt.Sprintf("%q is neither a job ID of %d hex digits nor the beginning of one that is known here", name, idDigits), Fix: "peer job ls"}
	default:
		return "", &client.Error{Code: client.CodeUsage, Message: fmt.Sprintf("the IDs of %d jobs begin with %q", len(found), name), Fix: "peer job ls"}
	}
}

// jobNamed returns the job whose ID begins with name. read fetches it, with more or less of its results.
func jobNamed(ctx context.Context, cl *client.Client, name string, read func(ctx context.Context, id string) (client.Job, error)) (client.Job, error) {
	id, err := fullID(ctx, cl, name)
	if err != nil {
		return client.Job{}, err
	}
	job, err := read(ctx, id)
	if err != nil {
		return job, jobError(id, err)
	}
	return job, nil
}

// jobError returns an error that names the job, if there is none with that ID.
func jobError(id string, err error) error {
	if e := client.AsError(err); e.Code == client.CodeNotFound {
		return &client.Error{Code: e.Code, Message: fmt.Sprintf("there is no job %q at this peer, and no durable one; a job that is not durable is known only at the peer where it was submitted, until that stops", id), Fix: "peer job ls"}
	}
	return err
}

// withoutResults returns a query for a job without its results.
func withoutResults(id string) client.JobQuery { return client.JobQuery{ID: id, Bytes: 1, Bare: true} }
