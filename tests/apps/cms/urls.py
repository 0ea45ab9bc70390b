from django.contrib import admin
from django.http import JsonResponse
from django.urls import include, path

from .models import Project


def projects(request):
    own = Project.objects.filter(organization__users=request.user)
    return JsonResponse({project.pk: [note.text for note in project.notes.all()] for project in own})


urlpatterns = [
    path("admin/", include("wagtail.admin.urls")),
    path("django-admin/", admin.site.urls),
    path("accounts/", include("allauth.urls")),
    path("organizations/", include("organizations.urls")),
    path("projects/", projects),
    path("", include("wagtail.urls")),
]
