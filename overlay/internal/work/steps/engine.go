package steps

import (
	"context"
	"errors"
	"os"
	"time"

	"github.com/chorus-net/chorus/compute/sql"
	"github.com/chorus-net/chorus/compute/worker"
)

// versionTime is how long the engine may take to report its version.
const versionTime = 10 * time.Second

// RegisterSQL registers the functions that run the tasks of SQL queries with the program peer-sql. If that program does not start, it only
// logs a warning.
func (s *Steps) RegisterSQL(program string, r *worker.Registry) error {
	folder, err := os.MkdirTemp("", "chorus-sql-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(folder)
	ctx, cancel := context.WithTimeout(context.Background(), versionTime)
	defer cancel()
	versions, err := sql.Versions(ctx, program, folder)
	if err != nil {
		s.mesh.Log.Warn("this peer runs no SQL queries", "program", program, "err", err)
		return nil
	}
	s.answerFunctions = func(r *worker.Registry) (err error) {
		for _, version := range versions {
			err = errors.Join(err, r.Register(FunctionsFunc(version), s.AnswerBy(program)))
		}
		return err
	}
	for _, version := range versions {
		err = errors.Join(err, r.Register(QueryFunc(version), s.AnswerBy(program)), r.Register(ShuffleFunc(version), s.ShuffleBy(program)))
	}
	return err
}

// RegisterModules registers the functions that run WebAssembly modules: for MapReduce and, after RegisterSQL, for queries. It needs a sandbox.
func (s *Steps) RegisterModules(r *worker.Registry) error {
	err := errors.Join(r.Register(ModulesFunc, s.RunModules), r.Register(skippingModulesFunc, s.RunModules))
	if s.answerFunctions != nil {
		err = errors.Join(err, s.answerFunctions(r))
	}
	return err
}
