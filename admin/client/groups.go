package client

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"strandline/admin/output"
)

// GroupErrorAdvice holds the advice for each group error. {group} stands for the group's
// name, and {members} for the command that lists its members.
var GroupErrorAdvice = map[*kerr.Error]string{
	kerr.GroupIDNotFound:           "there is no group {group}; `strandline group list` lists the groups",
	kerr.NonEmptyGroup:             "group {group} has members; stop its consumers first, {members} names them",
	kerr.UnknownMemberID:           "group {group} has members, and its offsets can be set from outside only while it has none; stop its consumers first, {members} names them",
	kerr.GroupSubscribedToTopic:    "members of group {group} read this topic; stop them first, {members} names them",
	kerr.CoordinatorNotAvailable:   "the coordinator of group {group} cannot be reached now; try again in a moment, and if that does not help see the broker's log",
	kerr.CoordinatorLoadInProgress: "the coordinator of group {group} is still loading it; try again in a moment",
	kerr.NotCoordinator:            "group {group} is moving to another coordinator; try again in a moment",
	kerr.RebalanceInProgress:       "group {group} is rebalancing; try again in a moment",
	kerr.InvalidGroupID:            "{group} cannot be the name of a group",
	kerr.InconsistentGroupProtocol: "the members of group {group} do not use the cooperative-sticky assignor that this command needs; stop them first, or read with another --group",
	kerr.GroupMaxSizeReached:       "group {group} has as many members as group.max.size allows",
}

// GroupError adds advice to a group's error. message is the broker's text, if any.
func GroupError(group string, err error, message string) error {
	var k *kerr.Error
	switch {
	case err == nil:
		return nil
	case !errors.As(err, &k):
		return fmt.Errorf("group %s: %w", output.SafeName(group), FirstBrokerError(err))
	case GroupErrorAdvice[k] != "":
		return &KafkaError{
			Kafka: k,
			Sentence: strings.NewReplacer("{group}", output.SafeName(group), "{members}", DescribeMembersCommand(group)).
				Replace(GroupErrorAdvice[k]),
		}
	case message != "":
		return &KafkaError{Kafka: k, Sentence: fmt.Sprintf("group %s: %s", output.SafeName(group), message)}
	}
	return &KafkaError{Kafka: k, Sentence: fmt.Sprintf("group %s: %s", output.SafeName(group), k.Description)}
}

// DescribeMembersCommand is the command that names the members of a group.
func DescribeMembersCommand(group string) string {
	return "`strandline group describe " + output.ShellQuote(group) + " --members`"
}

// WithGroupCoordinator is WithConn for requests to a group's coordinator, or to all
// coordinators if group is "". It retries do while __consumer_offsets is being
// created or loaded.
func (fl *Flags) WithGroupCoordinator(
	ctx context.Context, group string, do func(context.Context, *Connection) error,
) error {
	return fl.WithConn(ctx, func(ctx context.Context, conn *Connection) error {
		tick := time.NewTicker(200 * time.Millisecond)
		defer tick.Stop()
		for {
			err := do(ctx, conn)
			if group != "" && err != nil && fl.cluster.id() != "" && errors.Is(ctx.Err(), context.DeadlineExceeded) {
				return diagnoseGroupTimeout(ctx, conn.Admin(), group, err)
			}
			if !errors.Is(err, kerr.CoordinatorNotAvailable) && !errors.Is(err, kerr.CoordinatorLoadInProgress) &&
				!errors.Is(err, kerr.NotCoordinator) {
				return err
			}
			select {
			case <-tick.C:
			case <-ctx.Done():
				return err
			}
		}
	})
}

// diagnosisTimeout is how long diagnoseGroupTimeout may run past --timeout.
const diagnosisTimeout = time.Second

// diagnoseGroupTimeout looks for the cause of a timeout. The client library retries
// FindCoordinator without reporting its errors.
func diagnoseGroupTimeout(ctx context.Context, adm *kadm.Client, group string, err error) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), diagnosisTimeout)
	defer cancel()
	if why := adm.FindGroupCoordinators(ctx, group)[group].Err; errors.As(why, new(*kerr.Error)) {
		return GroupError(group, why, "")
	}
	return err
}

// TableWriterGroupID names the group in which the table writer commits its offsets for a topic.
func TableWriterGroupID(topic string) string { return "strandline-table-" + topic }
