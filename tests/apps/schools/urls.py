from django.contrib import admin
from django.urls import path

from .pupils.models import Pupil

admin.site.register(Pupil, list_display=["first_name", "last_name", "born", "teacher"])
urlpatterns = [path("admin/", admin.site.urls)]
