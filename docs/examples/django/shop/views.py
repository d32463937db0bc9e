from django.http import HttpRequest, HttpResponse
from django.shortcuts import redirect, render
from django.urls import path

from .models import Order


def home(request: HttpRequest) -> HttpResponse:
    if request.method == "POST":
        Order.objects.create(item="teapot")
        return redirect("/")
    return render(request, "home.html", {"orders": Order.objects.count()})


def up(request: HttpRequest) -> HttpResponse:
    return HttpResponse("ok")


urlpatterns = [path("", home), path("up", up)]
