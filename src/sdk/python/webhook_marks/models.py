from django.db import models


class WebhookMark(models.Model):
    """Records that the webhook with this Hookonce-Key has been applied."""

    id = models.CharField(primary_key=True, max_length=64)
    created_at = models.DateTimeField(auto_now_add=True)

    class Meta:
        db_table = "webhook_marks"
