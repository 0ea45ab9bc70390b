from django.conf import settings
from django.db import models


class Pupil(models.Model):
    first_name = models.CharField(max_length=50)
    last_name = models.CharField(max_length=50)
    born = models.DateField()
    parent_phone = models.CharField(max_length=30)
    teacher = models.ForeignKey(settings.AUTH_USER_MODEL, models.SET_NULL, null=True)
