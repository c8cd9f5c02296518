-- Conditions on the codes of inbox/receipt_codes.h that both the worker and admin use.

-- part: has_skip_code
-- The receipt was skipped: by an operator, by purge or by erase. The text is CODE_SKIPPED. It outlasts a retry, so the
-- receipt may be unprocessed again. Null if the receipt has no last_error.
starts_with(last_error, 'given up')
