package controller

import (
	"cmp"
	"slices"
	"time"

	"strandline/internal/cluster"
	"strandline/metadata/request"
)

const (
	// electionPatience is how long a preferred election that the controller has begun itself waits for its handover.
	electionPatience = 30 * time.Second
	// defaultRequestWait stands in for the Wait of a request that has none.
	defaultRequestWait = 10 * time.Second
)

// A wish is a planned change of leader that does not follow from the image. Each draft of its partition pursues it,
// until it is carried out or refused.
type wish struct {
	goal goal
	// A wish that waits for a handover either gives up or insists. The other time is zero.
	giveUpAt, insistAt time.Time
	// request, if not nil, gets the outcome as that of its item.
	request *waitingRequest
	item    int
}

type goal int8

const (
	leadByPreferred    goal = iota // the first replica leads
	balanceByPreferred             // the same, for auto.leader.rebalance.enable
	leadByOriginal                 // no replica leads that the running reassignment has added
	cancelByOriginal               // the same, and the reassignment is cancelled
)

func (g goal) electsPreferred() bool { return g == leadByPreferred || g == balanceByPreferred }

// errReached returns the refusal of a request for a goal that has been reached already.
func (g goal) errReached() error {
	if g.electsPreferred() {
		return errElectionNotNeeded
	}
	return errNoReassignment
}

// Ticket identifies a request that waits for handovers.
type Ticket uint64

// Finished is the result of a request that has waited. It holds once the commands of its Output are applied.
type Finished struct {
	Ticket Ticket
	Result request.Outcomes
}

// waitingRequest collects the outcomes of a request whose items may have wishes.
type waitingRequest struct {
	errs     []error
	repeats  map[int][]int // by the item of a wish, the later items that ask for the same
	deadline time.Time
	open     int    // how many of its wishes are open
	ticket   Ticket // 0 until Handle has returned without a Reply
}

func (c *Controller) newWaitingRequest(items int, wait time.Duration) *waitingRequest {
	return &waitingRequest{
		errs:     make([]error, items),
		repeats:  map[int][]int{},
		deadline: c.now.Add(cmp.Or(wait, defaultRequestWait)),
	}
}

// takeOutputOrWait returns the output with the request's Reply, or with a Ticket if some of its wishes are open.
func (c *Controller) takeOutputOrWait(r *waitingRequest, err error) Output {
	switch {
	case err != nil:
		return c.takeOutputWithResult(nil, err)
	case r.open == 0:
		return c.takeOutputWithResult(request.Outcomes{Errs: r.errs}, nil)
	}
	c.lastTicket++
	r.ticket = c.lastTicket
	c.out.Ticket = r.ticket
	return c.takeOutput(nil)
}

func (c *Controller) endWish(w wish, err error) {
	r := w.request
	if r == nil {
		return
	}
	r.errs[w.item] = err
	for _, item := range r.repeats[w.item] {
		r.errs[item] = cmp.Or(err, w.goal.errReached())
	}
	r.open--
	if r.open == 0 && r.ticket != 0 {
		c.out.Finished = append(c.out.Finished, Finished{Ticket: r.ticket, Result: request.Outcomes{Errs: r.errs}})
	}
}

// addWish adds a wish, unless its request, or else the controller itself, already has one with that goal. Each draft
// pursues all wishes, so a request that repeats a partition could otherwise stall the controller. The draft must then
// be added to its set.
func (d *partitionDraft) addWish(w wish) {
	at := slices.IndexFunc(d.handover.wishes, func(o wish) bool { return o.request == w.request && o.goal == w.goal })
	if at >= 0 {
		if w.request != nil {
			first := d.handover.wishes[at].item
			w.request.repeats[first] = append(w.request.repeats[first], w.item)
		}
		return
	}
	if w.request != nil {
		w.request.open++
	}
	d.handover.wishes = append(slices.Clip(d.handover.wishes), w)
}

// pursueWishes calls try for the wishes that elect the preferred replica, or else for the others. It ends those that
// try reports as over, and reports whether any is left.
func (d *partitionDraft) pursueWishes(preferred bool, try func(wish) (over bool, err error)) (left bool) {
	var open []wish
	for _, w := range d.handover.wishes {
		if w.goal.electsPreferred() != preferred {
			open = append(open, w)
		} else if over, err := try(w); over {
			d.set.c.endWish(w, err)
		} else {
			open = append(open, w)
			left = true
		}
	}
	d.handover.wishes = open
	return left
}

// wishForPreferred has the first replica lead, if it is in sync, and reports whether it is.
func (d *partitionDraft) wishForPreferred(g goal) bool {
	if !d.preferredIsAvailable() {
		return false
	}
	d.addWish(wish{goal: g, giveUpAt: d.set.c.now.Add(electionPatience)})
	return true
}

func (d *partitionDraft) preferredIsAvailable() bool {
	first := d.Replicas[0]
	return d.topic.Hold != cluster.HoldOffline && slices.Contains(d.ISR, first) && d.electable(first)
}

var (
	errPreferredUnavailable = request.Refuse(request.ErrPreferredUnavailable, "The preferred leader was not available.")

	errElectionNotNeeded = request.Refuse(request.ErrElectionNotNeeded, "Leader election not needed for topic partition.")
	errNoReassignment    = request.Refuse(request.ErrNoReassignment, "No partition reassignment is in progress.")
)

// tryPreferred makes the first replica the leader, if the present one lets go.
func (d *partitionDraft) tryPreferred(w wish) (over bool, err error) {
	first := d.Replicas[0]
	switch {
	case d.Leader == first:
		return true, nil
	case !d.preferredIsAvailable():
		return true, errPreferredUnavailable
	// An answer that is in hand still counts, or the leader would stay paused in vain.
	case !d.set.c.now.Before(w.giveUpAt) && d.handover.paused == nil:
		return true, request.Refuse(request.ErrPreferredUnavailable,
			"The leader stays, because its followers did not catch up in time. Try again once they have.")
	case !d.mayHandOver([]cluster.BrokerID{first}, time.Time{}):
		return false, nil
	}
	d.Leader = first
	if w.goal == balanceByPreferred {
		d.set.leadersBalanced++
	}
	return true, nil
}

// wishForCancellation has the reassignment cancelled for a request. It insists early enough to answer by the deadline.
func (d *partitionDraft) wishForCancellation(r *waitingRequest, item int) {
	now := d.set.c.now
	patience := min(max(r.deadline.Sub(now)-insistingWait-TickInterval, 0), movePatience)
	d.addWish(wish{goal: cancelByOriginal, insistAt: now.Add(patience), request: r, item: item})
}

// tryOriginal takes the leadership from an added replica, if that lets go, and cancels the reassignment if w says so.
func (d *partitionDraft) tryOriginal(w wish) (over bool, err error) {
	if err := d.checkCancellation(); err != nil {
		return true, err
	}
	if successors := d.originalSuccessors(); len(successors) > 0 {
		if !d.mayHandOver(successors, w.insistAt) {
			return false, nil
		}
		if w.goal == leadByOriginal {
			d.Leader = d.chooseLeader(successors)
		}
	}
	if w.goal == cancelByOriginal {
		d.restoreOriginalReplicas() // the election follows
	}
	return true, nil
}

// originalSuccessors returns the replicas that would replace the leader if the reassignment were cancelled. There are
// none unless the reassignment has added the leader.
func (d *partitionDraft) originalSuccessors() []cluster.BrokerID {
	if !slices.Contains(d.Adding, d.Leader) {
		return nil
	}
	return filter(without(d.ISR, d.Adding), d.electable)
}

// dropCancellations refuses the cancellations that wait, because the reassignment gets another target.
func (d *partitionDraft) dropCancellations() {
	d.pursueWishes(false, func(wish) (bool, error) {
		return true, request.Refuse(request.ErrInvalidAssignment,
			"The reassignment of %s-%d got a new target before it could be cancelled.", d.topic.Name, d.number)
	})
}
