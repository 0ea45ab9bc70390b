import django_common as common

globals().update({name: value for name, value in vars(common).items() if name.isupper()})

WAGTAIL = ["contrib.forms", "contrib.redirects", "sites", "users", "documents", "images", "search", "admin"]
INSTALLED_APPS = [
    "cms",
    *(f"wagtail.{name}" for name in WAGTAIL),
    "wagtail",
    "taggit",
    "allauth",
    "allauth.account",
    "allauth.socialaccount",
    "organizations",
    "rest_framework.authtoken",
    "django.contrib.postgres",
    "django.contrib.staticfiles",
    *common.CONTRIB,
]
MIDDLEWARE = [*common.MIDDLEWARE, "allauth.account.middleware.AccountMiddleware"]
AUTHENTICATION_BACKENDS = ["allauth.account.auth_backends.AuthenticationBackend"]
ACCOUNT_LOGIN_METHODS = {"email"}
ACCOUNT_SIGNUP_FIELDS = ["email*", "password1*"]
ACCOUNT_EMAIL_VERIFICATION = "mandatory"
DATABASES = common.databases("django.db.backends.postgresql")
EMAIL_BACKEND = "django.core.mail.backends.locmem.EmailBackend"
ROOT_URLCONF = "cms.urls"
WAGTAIL_SITE_NAME = "Newsroom"
WAGTAILADMIN_BASE_URL = "http://testserver"
WAGTAIL_ENABLE_UPDATE_CHECK = False
