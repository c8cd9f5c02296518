from django.db import migrations, models


class Migration(migrations.Migration):
    initial = True

    operations = [
        migrations.CreateModel(
            name="WebhookMark",
            fields=[
                ("id", models.CharField(primary_key=True, max_length=64, serialize=False)),
                ("created_at", models.DateTimeField(auto_now_add=True)),
            ],
            options={"db_table": "webhook_marks"},
        ),
    ]
