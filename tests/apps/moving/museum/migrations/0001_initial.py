import uuid

import django.db.models.deletion
import django.db.models.functions.datetime
import django.db.models.functions.text
from django.conf import settings
from django.db import migrations, models


class Migration(migrations.Migration):
    initial = True

    dependencies = [
        ("contenttypes", "0002_remove_content_type_name"),
        migrations.swappable_dependency(settings.AUTH_USER_MODEL),
    ]

    operations = [
        migrations.CreateModel(
            name="Exhibit",
            fields=[
                ("id", models.BigAutoField(auto_created=True, primary_key=True, serialize=False, verbose_name="ID")),
                ("big", models.BigIntegerField(null=True)),
                ("binary", models.BinaryField(null=True)),
                ("boolean", models.BooleanField(null=True)),
                ("char", models.CharField(db_index=True, max_length=20, null=True)),
                ("day", models.DateField(null=True)),
                ("instant", models.DateTimeField(null=True, unique=True)),
                ("price", models.DecimalField(decimal_places=2, max_digits=12, null=True, unique=True)),
                ("rate", models.DecimalField(decimal_places=10, max_digits=30, null=True)),
                ("duration", models.DurationField(null=True, unique=True)),
                ("email", models.EmailField(max_length=254, null=True, unique=True)),
                ("file", models.FileField(null=True, upload_to="")),
                ("path", models.FilePathField(null=True, path="plans")),
                ("float", models.FloatField(null=True)),
                ("address", models.GenericIPAddressField(null=True, unique=True)),
                ("image", models.ImageField(null=True, upload_to="")),
                ("integer", models.IntegerField(db_column="Order", null=True)),
                ("json", models.JSONField(null=True)),
                ("positive_big", models.PositiveBigIntegerField(null=True)),
                ("positive", models.PositiveIntegerField(null=True)),
                ("positive_small", models.PositiveSmallIntegerField(null=True)),
                ("slug", models.SlugField(null=True)),
                ("small", models.SmallIntegerField(null=True)),
                ("text", models.TextField(null=True)),
                ("time", models.TimeField(null=True, unique=True)),
                ("url", models.URLField(null=True)),
                ("uuid", models.UUIDField(null=True, unique=True)),
                (
                    "letters",
                    models.GeneratedField(
                        db_persist=True,
                        expression=django.db.models.functions.text.Length("char"),
                        null=True,
                        output_field=models.IntegerField(),
                    ),
                ),
            ],
        ),
        migrations.CreateModel(
            name="Room",
            fields=[
                ("id", models.SmallAutoField(primary_key=True, serialize=False)),
                ("seats", models.IntegerField(db_default=12)),
                ("opened", models.DateTimeField(db_default=django.db.models.functions.datetime.Now())),
                ("exhibits", models.ManyToManyField(to="museum.exhibit")),
            ],
        ),
        migrations.CreateModel(
            name="Ticket",
            fields=[
                ("id", models.UUIDField(default=uuid.uuid4, primary_key=True, serialize=False)),
            ],
        ),
        migrations.CreateModel(
            name="Keeper",
            fields=[
                ("id", models.AutoField(primary_key=True, serialize=False)),
                ("mentor", models.ForeignKey(null=True, on_delete=django.db.models.deletion.SET_NULL, to="museum.keeper")),
                ("user", models.OneToOneField(on_delete=django.db.models.deletion.CASCADE, to=settings.AUTH_USER_MODEL)),
            ],
        ),
        migrations.CreateModel(
            name="Vault",
            fields=[
                (
                    "room_ptr",
                    models.OneToOneField(
                        auto_created=True,
                        on_delete=django.db.models.deletion.CASCADE,
                        parent_link=True,
                        primary_key=True,
                        serialize=False,
                        to="museum.room",
                    ),
                ),
                ("layout", models.JSONField(null=True)),
            ],
            bases=("museum.room",),
        ),
        migrations.AddField(
            model_name="room",
            name="head",
            field=models.ForeignKey(null=True, on_delete=django.db.models.deletion.SET_NULL, related_name="+", to="museum.keeper"),
        ),
        migrations.AddField(
            model_name="keeper",
            name="room",
            field=models.ForeignKey(on_delete=django.db.models.deletion.CASCADE, to="museum.room"),
        ),
        migrations.CreateModel(
            name="Visit",
            fields=[
                ("pk", models.CompositePrimaryKey("ticket_id", "room_id", blank=True, editable=False, primary_key=True, serialize=False)),
                ("room", models.ForeignKey(on_delete=django.db.models.deletion.CASCADE, to="museum.room")),
                ("ticket", models.ForeignKey(on_delete=django.db.models.deletion.CASCADE, to="museum.ticket")),
            ],
        ),
        migrations.AddField(
            model_name="ticket",
            name="rooms",
            field=models.ManyToManyField(through="museum.Visit", to="museum.room"),
        ),
        migrations.CreateModel(
            name="Remark",
            fields=[
                ("id", models.BigAutoField(auto_created=True, primary_key=True, serialize=False, verbose_name="ID")),
                ("object_id", models.PositiveBigIntegerField()),
                ("content_type", models.ForeignKey(on_delete=django.db.models.deletion.CASCADE, to="contenttypes.contenttype")),
            ],
            options={
                "constraints": [models.UniqueConstraint(fields=("content_type", "object_id"), name="one_remark")],
            },
        ),
    ]
