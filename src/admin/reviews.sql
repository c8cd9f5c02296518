-- name: review_filter
-- A part: the review belongs to the endpoint $1 and has the reason $2. Null matches everything.
(:endpoint_filter AND ($2::text IS NULL OR reason = $2))

-- name: reviews_resolve
-- Resolves the open review $1 with the note $2, unless it stands for a paused sink. Returns the number of resolved
-- reviews, and whether the review is such a pause.
WITH resolved AS (
  UPDATE webhook_reviews SET resolved_at = now(), note = $2
   WHERE id = $1 AND resolved_at IS NULL AND NOT (provider = 'sink' AND reason = 'sink_paused')
  RETURNING 1
)
SELECT count(*), EXISTS (SELECT FROM webhook_reviews
                          WHERE id = $1 AND resolved_at IS NULL AND provider = 'sink' AND reason = 'sink_paused')
  FROM resolved
