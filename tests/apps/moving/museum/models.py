import uuid

from django.conf import settings
from django.contrib.contenttypes.fields import GenericForeignKey
from django.contrib.contenttypes.models import ContentType
from django.db import models
from django.db.models.functions import Length, Now


class Exhibit(models.Model):
    big = models.BigIntegerField(null=True)
    binary = models.BinaryField(null=True)
    boolean = models.BooleanField(null=True)
    char = models.CharField(max_length=20, null=True, db_index=True)
    day = models.DateField(null=True)
    instant = models.DateTimeField(null=True, unique=True)
    price = models.DecimalField(max_digits=12, decimal_places=2, null=True, unique=True)
    rate = models.DecimalField(max_digits=30, decimal_places=10, null=True)
    duration = models.DurationField(null=True, unique=True)
    email = models.EmailField(null=True, unique=True)
    file = models.FileField(null=True)
    path = models.FilePathField(path="plans", null=True)
    float = models.FloatField(null=True)
    address = models.GenericIPAddressField(null=True, unique=True)
    image = models.ImageField(null=True)
    integer = models.IntegerField(null=True, db_column="Order")
    json = models.JSONField(null=True)
    positive_big = models.PositiveBigIntegerField(null=True)
    positive = models.PositiveIntegerField(null=True)
    positive_small = models.PositiveSmallIntegerField(null=True)
    slug = models.SlugField(null=True)
    small = models.SmallIntegerField(null=True)
    text = models.TextField(null=True)
    time = models.TimeField(null=True, unique=True)
    url = models.URLField(null=True)
    uuid = models.UUIDField(null=True, unique=True)
    letters = models.GeneratedField(expression=Length("char"), output_field=models.IntegerField(), db_persist=True, null=True)


class Room(models.Model):
    """Forms a cycle with `Keeper`."""

    id = models.SmallAutoField(primary_key=True)
    head = models.ForeignKey("Keeper", models.SET_NULL, null=True, related_name="+")
    exhibits = models.ManyToManyField(Exhibit)
    seats = models.IntegerField(db_default=12)
    opened = models.DateTimeField(db_default=Now())


class Vault(Room):
    """Has a table of its own, whose key refers to that of `Room`."""

    layout = models.JSONField(null=True)


class Keeper(models.Model):
    id = models.AutoField(primary_key=True)
    user = models.OneToOneField(settings.AUTH_USER_MODEL, models.CASCADE)
    room = models.ForeignKey(Room, models.CASCADE)
    mentor = models.ForeignKey("self", models.SET_NULL, null=True)


class Ticket(models.Model):
    id = models.UUIDField(primary_key=True, default=uuid.uuid4)
    rooms = models.ManyToManyField(Room, through="Visit")


class Visit(models.Model):
    pk = models.CompositePrimaryKey("ticket_id", "room_id")
    ticket = models.ForeignKey(Ticket, models.CASCADE)
    room = models.ForeignKey(Room, models.CASCADE)


class Remark(models.Model):
    content_type = models.ForeignKey(ContentType, models.CASCADE)
    object_id = models.PositiveBigIntegerField()
    subject = GenericForeignKey()

    class Meta:
        constraints = [models.UniqueConstraint(fields=["content_type", "object_id"], name="one_remark")]
