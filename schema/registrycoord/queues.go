package registrycoord

import (
	"context"

	"strandline/schema/format"
	"strandline/schema/registry"
)

var errTooManySteps = registry.Errorf(
	registry.CodeInvalidSchema,
	"Invalid schema: the request takes too many steps; ask for fewer schemas, delete old versions, or use a level that is not transitive",
)

// queryQueue limits the concurrency of queries whose parsing fits a budget of the given steps and bytes.
type queryQueue struct {
	steps, bytes      int
	admitted, running chan struct{} // semaphores: queries that wait or run, and queries that run
}

// queryQueues bounds the memory of all parsing, and keeps cheap queries from waiting for costly ones (L5).
type queryQueues []queryQueue

func newQueryQueues() queryQueues {
	tokens := func(n int) chan struct{} { return make(chan struct{}, n) }
	const unlimited = 1 << 30
	return queryQueues{
		{0, 0, tokens(unlimited), tokens(unlimited)},
		{format.SchemaBudgetSteps / 8, format.SchemaBudgetBytes / 8, tokens(unlimited), tokens(4)},
		// Admit only 32 costly queries, so that half of the listener's 64 request slots stay free for cheaper ones.
		{format.SchemaBudgetSteps * 8, format.SchemaBudgetBytes * 24, tokens(32), tokens(1)},
	}
}

// run runs a query in the cheapest queue, and reruns it in the next larger one whenever its budget runs out.
func (qs queryQueues) run(ctx context.Context, s *registry.State, query func(*registry.State) error) error {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	for _, q := range qs {
		budget := format.NewBudget(q.steps, q.bytes, errTooManySteps)
		err := q.run(ctx, s.WithBudget(&budget), query)
		if budget.Spend(0, 0) == nil {
			return err
		}
	}
	return errTooManySteps
}

func (q queryQueue) run(ctx context.Context, s *registry.State, query func(*registry.State) error) error {
	select {
	case q.admitted <- struct{}{}:
		defer func() { <-q.admitted }()
	default:
		return unavailableError("too many large schemas wait to be parsed")
	}
	leave, err := acquireSemaphore(ctx, q.running)
	if err != nil {
		return unavailableError(err)
	}
	defer leave()
	return query(s)
}
