package api

// duplicatesKeptMax is how many duplicates in a request's list are still answered separately. Kafka answers all.
const duplicatesKeptMax = 2

// mergeDuplicates keeps the first item of each key, and merges the later ones into it. Otherwise a
// short request could have a large answer repeated a million times. It leaves a list with
// up to duplicatesKeptMax repeats alone, and reuses the memory of items.
func mergeDuplicates[T any, K comparable](items []T, key func(T) K, merge func(first *T, later T)) []T {
	places, kept := map[K]int{}, items[:0]
	for _, item := range items {
		places[key(item)] = 0
	}
	if len(items)-len(places) <= duplicatesKeptMax {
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

// distinct is mergeDuplicates for items that are their own keys.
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
