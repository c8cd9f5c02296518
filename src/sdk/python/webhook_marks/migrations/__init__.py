"""The migrations of webhook_marks."""
