package wire

// Request layouts of share groups, as far as counts and lengths go.
var (
	// The types take a byte each, also once decoded, so they count as bytes and not towards the limit of elements.
	acknowledgedTopics = array(17, num(16), array(5, num(4), array(17, num(8), num(8), data())))

	shareGroupHeartbeatFields = []field{
		str(), str(), num(4), str().orNull(0), strs().orNull(0),
	}
	shareGroupDescribeFields = []field{
		strs(), num(1),
	}
	shareFetchFields = []field{
		str().orNull(0), str().orNull(0), num(4), num(4), num(4), num(4), num(4), num(4), num(1).since(2), num(1).since(2),
		acknowledgedTopics,
		array(17, num(16), nums(4)),
	}
	shareAcknowledgeFields = []field{
		str().orNull(0), str().orNull(0), num(4), num(1).since(2), acknowledgedTopics,
	}
	describeShareGroupOffsetsFields = []field{
		array(2, str(), array(2, str(), nums(4)).orNull(0)),
	}
	alterShareGroupOffsetsFields = []field{
		str(), array(2, str(), array(12, num(4), num(8))),
	}
	deleteShareGroupOffsetsFields = []field{
		str(), array(1, str()),
	}
)
