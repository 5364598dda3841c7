package wire

import (
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestARequestWithALongStringIsMalformed(t *testing.T) {
	check := func(shape string, length int) error {
		// An array of two structs, the first with the long field.
		body := append(kbin.AppendCompactBytes([]byte{3}, make([]byte, length)), 0, 1, 0, 0)
		api := API{Name: "Example", Max: 1, Flexible: 1, Shape: ParseShape(shape)}
		return api.CheckShape(&Request{Version: 1, Body: body})
	}
	require.NoError(t, check("[ str ]", StringBytesMax))
	require.ErrorIs(t, check("[ str ]", StringBytesMax+1), ErrMalformed)
	require.ErrorContains(t, check("[ str? ]", StringBytesMax+1), "a string of 32768 bytes, and at most 32767")
	require.NoError(t, check("[ bytes ]", StringBytesMax+1))
}

func TestLongStringsOfAResponseAreShortened(t *testing.T) {
	longest, long := strings.Repeat("x", StringBytesMax), "x"+strings.Repeat("é", StringBytesMax)
	for _, version := range []int16{4, 7} { // the classic and the compact form
		message := long
		resp := &kmsg.CreateTopicsResponse{Version: version, Topics: []kmsg.CreateTopicsResponseTopic{
			{Topic: longest, ErrorCode: 17, ErrorMessage: &message},
			{Topic: "next"},
		}}
		body, ok := strings.CutPrefix(string(AppendResponse([]byte("header"), resp)), "header")
		require.True(t, ok)
		require.Equal(t, long, *resp.Topics[0].ErrorMessage)

		got := kmsg.CreateTopicsResponse{Version: version}
		require.NoError(t, got.ReadFrom([]byte(body)))
		short := *got.Topics[0].ErrorMessage
		require.True(t, utf8.ValidString(short))
		require.Equal(t, long[:StringBytesMax-len(cutMark)-1]+cutMark, short)
		require.Equal(t, longest, got.Topics[0].Topic)
		require.EqualValues(t, 17, got.Topics[0].ErrorCode)
		require.Equal(t, "next", got.Topics[1].Topic)
		require.Nil(t, got.Topics[1].ErrorMessage)
	}
}

func TestShorteningLeavesASharedListAlone(t *testing.T) {
	shared := []string{strings.Repeat("x", StringBytesMax+1), "t"}
	resp := kmsg.NewPtrShareGroupDescribeResponse()
	resp.Version = 1
	resp.Groups = []kmsg.ShareGroupDescribeResponseGroup{
		{Members: []kmsg.ShareGroupDescribeResponseGroupMember{{SubscribedTopicNames: shared}}},
	}
	got := kmsg.ShareGroupDescribeResponse{Version: 1}
	require.NoError(t, got.ReadFrom(AppendResponse(nil, resp)))
	require.Len(t, got.Groups[0].Members[0].SubscribedTopicNames[0], StringBytesMax)
	require.Len(t, shared[0], StringBytesMax+1)
}
