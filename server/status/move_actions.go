package status

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"strconv"
	"time"

	"strandline/internal/cluster"
	"strandline/metadata/moves"
	"strandline/metadata/request"
)

// submitTimeout is how long an action waits for the controller. The command then tries again.
const submitTimeout = 10 * time.Second

// Rebalance asks the controller to rebalance replicas across the brokers. It serves report.RebalancePath.
func (r *Reporter) Rebalance(ctx context.Context, query url.Values) (any, error) {
	rate, err := parseRate(query)
	if err != nil {
		return nil, err
	}
	return r.submit(ctx, request.Rebalance{Rate: rate, Sizes: r.MoveSizes(ctx)})
}

// CancelRebalance asks the controller to cancel the running rebalance. It serves report.CancelRebalancePath.
func (r *Reporter) CancelRebalance(ctx context.Context, _ url.Values) (any, error) {
	return r.submit(ctx, request.Rebalance{Cancel: true})
}

// Drain asks the controller to move all replicas off a broker, and returns a report.CopyEstimate. It serves
// report.DrainPath.
func (r *Reporter) Drain(ctx context.Context, query url.Values) (any, error) {
	id, idErr := parseBrokerID(query)
	rate, err := parseRate(query)
	if err = errors.Join(idErr, err); err != nil {
		return nil, err
	}
	keepVote := query.Get("keep-vote") == "true"
	img := r.Meta.Image() // a later image would count the first moves as finished
	sizes := r.MoveSizes(ctx)
	if _, err := r.submit(ctx, request.Drain{Broker: id, KeepVote: keepVote, Rate: rate, Sizes: sizes}); err != nil {
		return nil, err
	}
	return r.estimateCopies(ctx, img, moves.PreviewDrain(img, id, sizes, nil)), nil
}

// CancelDrain asks the controller to stop moving replicas off a broker. It serves report.CancelDrainPath.
func (r *Reporter) CancelDrain(ctx context.Context, query url.Values) (any, error) {
	id, err := parseBrokerID(query)
	if err != nil {
		return nil, err
	}
	return r.submit(ctx, request.Drain{Broker: id, Cancel: true})
}

func parseBrokerID(query url.Values) (cluster.BrokerID, error) {
	id, err := strconv.ParseUint(query.Get("broker"), 10, 31)
	if err != nil {
		return 0, fmt.Errorf("broker %q: want a node id", query.Get("broker"))
	}
	return cluster.BrokerID(id), nil
}

// parseRate reads an action's throttle rate. If none is given, running moves keep their rate.
func parseRate(query url.Values) (int64, error) {
	if !query.Has("rate") {
		return 0, nil
	}
	switch rate, err := strconv.ParseUint(query.Get("rate"), 10, 63); {
	case err != nil:
		return 0, fmt.Errorf("rate %q: want bytes per second", query.Get("rate"))
	case rate == 0:
		return request.NoMoveLimit, nil
	default:
		return int64(rate), nil
	}
}

// submit sends an idempotent request to the controller. Errors other than a rejection wrap ErrNotReady and may be
// retried.
func (r *Reporter) submit(ctx context.Context, req request.Request) (any, error) {
	ctx, cancel := context.WithTimeout(ctx, submitTimeout)
	defer cancel()
	_, err := r.Meta.Submit(ctx, req)
	refused := errors.As(err, new(*request.Error)) && !errors.Is(err, request.ErrNotController) &&
		!errors.Is(err, request.ErrOutcomeUnknown)
	if err != nil && !refused {
		err = fmt.Errorf("%w: the controller has not answered: %w", ErrNotReady, err)
	}
	return struct{}{}, err
}
