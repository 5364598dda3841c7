package api

// unmergedDuplicateItemsMax is the most duplicates that a request's list may have before they are merged. Kafka never
// merges them.
const unmergedDuplicateItemsMax = 2

// mergeDuplicates merges items that have the same key into the first of them, in place. This keeps a small request from
// producing a huge response by repeating an item. A list with at most unmergedDuplicateItemsMax duplicates is left
// unchanged.
func mergeDuplicates[T any, K comparable](items []T, key func(T) K, merge func(first *T, later T)) []T {
	places, kept := map[K]int{}, items[:0]
	for _, item := range items {
		places[key(item)] = 0
	}
	if len(items)-len(places) <= unmergedDuplicateItemsMax {
		return items
	}
	clear(places)
	for _, item := range items {
		if i, seen := places[key(item)]; seen {
			merge(&kept[i], item)
		} else {
			places[key(item)], kept = len(kept), append(kept, item)
		}
	}
	return kept
}

// distinct removes duplicates from items, unless there are at most unmergedDuplicateItemsMax of them; see
// mergeDuplicates.
func distinct[T comparable](items []T) []T {
	return mergeDuplicates(items, func(item T) T { return item }, func(*T, T) {})
}

// unionOfTopics joins two lists in which nil stands for all topics.
func unionOfTopics[T any](a, b []T) []T {
	if a == nil || b == nil {
		return nil
	}
	return append(a, b...)
}
