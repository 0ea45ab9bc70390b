from django.db import models
from django_tenants.models import DomainMixin, TenantMixin


class School(TenantMixin):
    name = models.CharField(max_length=100)
    billing_email = models.EmailField()


class Domain(DomainMixin):
    pass
