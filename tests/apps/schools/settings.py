import django_common as common

globals().update({name: value for name, value in vars(common).items() if name.isupper()})

SHARED_APPS = ["django_tenants", "schools.customers", *common.CONTRIB]
TENANT_APPS = ["schools.pupils", *common.CONTRIB]
INSTALLED_APPS = [*SHARED_APPS, "schools.pupils"]
TENANT_MODEL = "customers.School"
TENANT_DOMAIN_MODEL = "customers.Domain"
MIDDLEWARE = ["django_tenants.middleware.main.TenantMainMiddleware", *common.MIDDLEWARE]
DATABASES = common.databases("django_tenants.postgresql_backend")
DATABASE_ROUTERS = ["django_tenants.routers.TenantSyncRouter"]
ROOT_URLCONF = "schools.urls"
